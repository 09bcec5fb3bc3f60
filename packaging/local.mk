#  What is installed beside programs and library.
#  SPDX-License-Identifier: MPL-2.0

#  CMake finds the headers from its own place, so that the whole can be moved. Each library is a CMake package of
#  its own, so that one can be installed without the other.
client_cmakedir = $(libdir)/cmake/zgrid-client
nodist_client_cmake_DATA = packaging/cmake/zgrid-client-config.cmake packaging/cmake/zgrid-client-config-version.cmake
CLIENT_PRIVATE_LIBS = $(CZMQ_LIBS) $(ZMQ_LIBS) $(SODIUM_LIBS) $(OPENSSL_LIBS) -lpthread -lm
SERVER_PRIVATE_LIBS = $(LZ4_LIBS) $(PCRE2_LIBS) $(LUA_LIBS) -ldl

#  $(call CMAKE_CONFIG,PACKAGE,TARGET,DIRECTORY,PRIVATE LIBRARIES)
CMAKE_CONFIG = $(MKDIR_P) packaging/cmake && \
    from=`realpath -m --relative-to='$3' '$(includedir)'` && \
    libs=`echo $4 | tr ' ' ';'` && \
    public=`echo $(CZMQ_LIBS) $(ZMQ_LIBS) | tr ' ' ';'` && \
    sed -e 's|@package[@]|$1|' -e 's|@target[@]|$2|' -e 's|@version[@]|$(VERSION)|' \
        -e "s|@include_from_cmake[@]|$$from|" -e "s|@private_libs[@]|$$libs|" -e "s|@public_libs[@]|$$public|" $< > $@
$(nodist_client_cmake_DATA): packaging/cmake/zgrid-client-%: packaging/cmake/zgrid-%.in Makefile
	$(AM_V_GEN)$(call CMAKE_CONFIG,zgrid-client,zgrid::client,$(client_cmakedir),$(CLIENT_PRIVATE_LIBS))
CLEANFILES += $(nodist_client_cmake_DATA)

if SERVER
cmakedir = $(libdir)/cmake/zgrid
nodist_cmake_DATA = packaging/cmake/zgrid-config.cmake packaging/cmake/zgrid-config-version.cmake
$(nodist_cmake_DATA): %: %.in Makefile
	$(AM_V_GEN)$(call CMAKE_CONFIG,zgrid,zgrid::zgrid,$(cmakedir),$(SERVER_PRIVATE_LIBS) $(CLIENT_PRIVATE_LIBS))
CLEANFILES += $(nodist_cmake_DATA)

#  Shells complete what `zgrid complete` says
bashcompletiondir = $(datadir)/bash-completion/completions
dist_bashcompletion_DATA = packaging/completion/bash/zgrid
zshcompletiondir = $(datadir)/zsh/site-functions
dist_zshcompletion_DATA = packaging/completion/zsh/_zgrid
fishcompletiondir = $(datadir)/fish/vendor_completions.d
dist_fishcompletion_DATA = packaging/completion/fish/zgrid.fish
endif

DEBIAN = $(addprefix debian/, changelog control copyright rules source/format not-installed libzgrid0.install \
    libzgrid0.symbols libzgrid-dev.install zgridd.docs zgridd.install zgridd.postinst zgridd.postrm zgridd.prerm zgridd.sysusers \
    libzgrid-client0.install libzgrid-client-dev.install clean zgrid-tools.install tests/control tests/main-job)

if SERVER
#  Packages for this Debian, in deb/; tests are `make check`'s. dpkg-buildpackage names what it misses
deb: dist
	rm -rf deb && $(MKDIR_P) deb && tar -C deb -xzf $(distdir).tar.gz
	cd deb/$(distdir) && CC='$(CC)' DEB_BUILD_OPTIONS="nocheck parallel=`nproc` $$DEB_BUILD_OPTIONS" \
	    dpkg-buildpackage -us -uc -b -Pnocheck
	@ls deb/*.deb
mostlyclean-local:
	rm -rf deb
.PHONY: deb
endif

#  The release procedure is described in doc/dev/releasing.md.
EXTRA_DIST += tools/release.sh tools/package-client.sh tools/check-versions.sh

#  Programs find a library in /usr/local/lib by the cache of the loader
install-exec-hook:
	@test -n '$(DESTDIR)' || PATH="$$PATH:/usr/sbin:/sbin" ldconfig 2> /dev/null \
	    || echo "For programs to find the library in $(libdir), run as root: ldconfig"

#  `make install prefix=DIRECTORY` overrides the prefix that configure wrote into these files.
install-data-hook:
	cd '$(DESTDIR)$(pkgconfigdir)' && sed -i 's|^prefix=.*|prefix=$(prefix)|' $(pkgconfig_DATA)

EXTRA_DIST += $(DEBIAN) .dockerignore packaging/container/Containerfile packaging/container/entrypoint.sh \
    packaging/kubernetes/zgrid.yaml packaging/kubernetes/backup.yaml packaging/kubernetes/restore.yaml \
    packaging/zgridd.service.in packaging/zgridd-prepare.service.in packaging/zgrid-backup.service.in \
    packaging/cmake/zgrid-config.cmake.in \
    packaging/cmake/zgrid-config-version.cmake.in packaging/zgrid.conf \
    packaging/grafana/zgrid.json packaging/grafana/README.md
