EXTRA_DIST += %D%/README.md %D%/ship.py %D%/image.py %D%/check-deb %D%/check-compose %D%/check-monitoring %D%/check-debian-13 %D%/check-arm64 %D%/check-release
EXTRA_DIST += %D%/kube.py %D%/check-statefulset

# Root, debootstrap, and Debian's mirror the first time. What they make lies in ship/ of the build directory.
check-deb: deb
	python3 $(srcdir)/%D%/check-deb
.PHONY: check-deb

# What make release has made, in bare Debians.
check-release:
	$(srcdir)/%D%/check-release
.PHONY: check-release

# Prometheus beside three nodes, with contrib/monitoring.
check-monitoring: avow-server
	srcdir=$(abs_top_srcdir) python3 $(srcdir)/%D%/check-monitoring
.PHONY: check-monitoring

# Root, podman, and Debian's mirror: the image is built, three containers are started, killed, stopped, emptied.
check-compose:
	python3 $(srcdir)/%D%/check-compose
.PHONY: check-compose

# Root, and the control plane of Kubernetes in PATH: contrib/kubernetes is applied, updated, drained, scaled.
check-statefulset: avow-server
	python3 $(srcdir)/%D%/check-statefulset
.PHONY: check-statefulset

dist_check_SCRIPTS += %D%/check-kubernetes %D%/check-build-depends %D%/check-image-libraries
