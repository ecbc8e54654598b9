dist_man1_MANS = %D%/man/avow-server.1 %D%/man/avow-check.1 %D%/man/avow-cluster.1 %D%/man/avow-import.1
nodist_man5_MANS = %D%/man/avow.conf.5
CLEANFILES += $(nodist_man5_MANS)
EXTRA_DIST += utils/conf-page
%D%/man/avow.conf.5: $(srcdir)/%D%/CONFIG.md $(srcdir)/utils/conf-page
	$(AM_V_GEN)$(MKDIR_P) %D%/man && $(AWK) -f $(srcdir)/utils/conf-page $(srcdir)/%D%/CONFIG.md >$@.new && mv $@.new $@
dist_check_SCRIPTS += utils/check-pages

dist_doc_DATA = LICENSE NEWS.md NOTICE README.md %D%/ARCHITECTURE.md %D%/BACKUP.md %D%/CLIENTS.md %D%/COMPATIBILITY.md %D%/CONFIG.md %D%/CONTRIBUTING.md %D%/GUARANTEES.md %D%/HAZARDS.md %D%/HTTP.md %D%/INSTALL.md %D%/MOVING.md %D%/dashboard.png %D%/OPERATIONS.md \
	%D%/PEER-CHANNEL.md %D%/PERFORMANCE.md %D%/UPGRADE.md %D%/FEATURE-LEVELS.md %D%/TLS.md %D%/EVICTION.md %D%/LARGE-VALUES.md %D%/REPLAY.md \
	%D%/DIRECTORY.md %D%/SCRUB.md
internalsdir = $(docdir)/internals
dist_internals_DATA = $(wildcard $(srcdir)/%D%/internals/*.md)
dist_check_SCRIPTS += utils/check-links
