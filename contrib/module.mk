# What those need who run it: service, packages, containers.
dist_bin_SCRIPTS = %D%/avow-cluster
exampledir = $(docdir)/examples
dist_example_DATA = %D%/avow.conf %D%/haproxy.cfg
monitoringdir = $(exampledir)/monitoring
dist_monitoring_DATA = %D%/monitoring/prometheus.yml %D%/monitoring/avow-alerts.yml \
	%D%/monitoring/avow-grafana.json
EXTRA_DIST += %D%/monitoring/avow-alerts-test.yml %D%/monitoring/avow-alerts-weeks-test.yml
kubernetesdir = $(exampledir)/kubernetes
dist_kubernetes_DATA = %D%/kubernetes/avow.yaml
EXTRA_DIST += Dockerfile .dockerignore compose.yaml %D%/avow-container

# Only where it is asked for: a default of make install must not leave the prefix.
if HAVE_SYSTEMD
systemdsystemunit_DATA = %D%/avow-server.service
endif
noinst_DATA = %D%/avow-server.service
CLEANFILES += %D%/avow-server.service
EXTRA_DIST += %D%/avow-server.service.in %D%/avow-server.logrotate
%D%/avow-server.service: $(srcdir)/%D%/avow-server.service.in
	$(AM_V_GEN)$(MKDIR_P) %D% && sed -e 's|@bindir[@]|$(bindir)|' -e 's|@sysconfdir[@]|$(sysconfdir)|' \
	    $(srcdir)/%D%/avow-server.service.in >$@.new && mv $@.new $@

# The Debian package, in deb/ of the build directory. Its changelog is made with the source that is packed: configure.ac alone
# says the version.
EXTRA_DIST += debian/control debian/copyright debian/postinst debian/postrm debian/prerm debian/rules debian/source/format
debian-changelog:
	$(MKDIR_P) '$(distdir)/debian'
	{ echo 'avow-server ($(VERSION)) bookworm; urgency=medium'; echo; echo '  * NEWS.md says what is new.'; echo; \
	  echo " -- AvowDB maintainers <maintainers@avowdb.example>  `date -u -R -r $(srcdir)/configure.ac`"; \
	} >'$(distdir)/debian/changelog'
deb:
	rm -rf deb && $(MKDIR_P) deb
	$(MAKE) $(AM_MAKEFLAGS) distdir distdir=deb/$(PACKAGE)-$(VERSION)
	cd deb/$(PACKAGE)-$(VERSION) && DEB_BUILD_OPTIONS="nocheck parallel=$$(nproc)" dpkg-buildpackage -us -uc -b

# All that strangers install, in release/ of the build directory.
EXTRA_DIST += utils/release utils/debian-folder
release:
	$(srcdir)/utils/release $(VERSION)
.PHONY: debian-changelog deb release
