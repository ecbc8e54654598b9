EXTRA_DIST += tests/cluster/run $(wildcard $(srcdir)/tests/cluster/*.py) $(srcdir)/tests/cluster/README.md \
	tests/releases/README.md tests/releases/make $(wildcard $(srcdir)/tests/releases/*.tar.xz)

# A bad disk for a node, preloaded into it; never built with sanitizers.
SHIM_DISK_CFLAGS = -std=gnu23 -Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes -Werror
tests/cluster/shim_disk.so: $(srcdir)/tests/cluster/shim_disk.c
	$(AM_V_CC)$(MKDIR_P) tests/cluster && $(CC) $(SHIM_DISK_CFLAGS) $(CFLAGS) -fPIC -shared -o $@ $(srcdir)/tests/cluster/shim_disk.c -ldl -pthread
check_DATA += tests/cluster/shim_disk.so
CLEANFILES += tests/cluster/shim_disk.so
EXTRA_DIST += tests/cluster/shim_disk.c

tests/cluster/shim_epoll.so: $(srcdir)/tests/cluster/shim_epoll.c
	$(AM_V_CC)$(MKDIR_P) tests/cluster && $(CC) $(SHIM_DISK_CFLAGS) $(CFLAGS) -fPIC -shared -o $@ $(srcdir)/tests/cluster/shim_epoll.c
check_DATA += tests/cluster/shim_epoll.so
CLEANFILES += tests/cluster/shim_epoll.so
EXTRA_DIST += tests/cluster/shim_epoll.c

tests/cluster/shim_threads.so: $(srcdir)/tests/cluster/shim_threads.c
	$(AM_V_CC)$(MKDIR_P) tests/cluster && $(CC) $(SHIM_DISK_CFLAGS) $(CFLAGS) -fPIC -shared -o $@ $(srcdir)/tests/cluster/shim_threads.c -ldl
check_DATA += tests/cluster/shim_threads.so
CLEANFILES += tests/cluster/shim_threads.so
EXTRA_DIST += tests/cluster/shim_threads.c

dist_check_SCRIPTS += tests/cluster/check-manual

# Real processes under faults: root for the scenarios that cut links and fill a disk.
check-cluster: avow-server avow-check avow-import tests/sim/linear tests/cluster/shim_disk.so tests/cluster/shim_epoll.so \
		tests/cluster/shim_threads.so
	python3 $(srcdir)/tests/cluster/run
.PHONY: check-cluster
