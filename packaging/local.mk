#  What is installed beside programs and library.
#  SPDX-License-Identifier: MPL-2.0

#  CMake finds the headers from its own place, so that the whole can be moved
cmakedir = $(libdir)/cmake/zgrid
nodist_cmake_DATA = packaging/cmake/zgrid-config.cmake packaging/cmake/zgrid-config-version.cmake
PRIVATE_LIBS = $(CZMQ_LIBS) $(ZMQ_LIBS) $(SODIUM_LIBS) $(LZ4_LIBS) $(PCRE2_LIBS) $(LUA_LIBS) $(OPENSSL_LIBS) -lpthread -lm
$(nodist_cmake_DATA): %: %.in Makefile
	$(AM_V_GEN)$(MKDIR_P) packaging/cmake && \
	    from=`realpath -m --relative-to='$(cmakedir)' '$(includedir)'` && \
	    libs=`echo $(PRIVATE_LIBS) | tr ' ' ';'` && \
	    public=`echo $(CZMQ_LIBS) $(ZMQ_LIBS) | tr ' ' ';'` && \
	    sed -e "s|@include_from_cmake[@]|$$from|" -e "s|@private_libs[@]|$$libs|" -e 's|@version[@]|$(VERSION)|' \
	        -e "s|@public_libs[@]|$$public|" $< > $@

CLEANFILES += $(nodist_cmake_DATA)

#  Shells complete what `zgrid complete` says
bashcompletiondir = $(datadir)/bash-completion/completions
dist_bashcompletion_DATA = packaging/completion/bash/zgrid
zshcompletiondir = $(datadir)/zsh/site-functions
dist_zshcompletion_DATA = packaging/completion/zsh/_zgrid
fishcompletiondir = $(datadir)/fish/vendor_completions.d
dist_fishcompletion_DATA = packaging/completion/fish/zgrid.fish

DEBIAN = $(addprefix debian/, changelog control copyright rules source/format not-installed libzgrid0.install \
    libzgrid0.symbols libzgrid-dev.install zgridd.docs zgridd.install zgridd.postinst zgridd.postrm zgridd.prerm zgridd.sysusers \
    zgrid-tools.install tests/control tests/main-job)

#  Packages for this Debian, in deb/; tests are `make check`'s. dpkg-buildpackage names what it misses
deb: dist
	rm -rf deb && $(MKDIR_P) deb && tar -C deb -xzf $(distdir).tar.gz
	cd deb/$(distdir) && CC='$(CC)' DEB_BUILD_OPTIONS="nocheck parallel=`nproc` $$DEB_BUILD_OPTIONS" \
	    dpkg-buildpackage -us -uc -b -Pnocheck
	@ls deb/*.deb
mostlyclean-local:
	rm -rf deb
.PHONY: deb

#  The release procedure is described in doc/dev/releasing.md.
EXTRA_DIST += tools/release.sh tools/package-client.sh tools/check-versions.sh

#  Programs find a library in /usr/local/lib by the cache of the loader
install-exec-hook:
	@test -n '$(DESTDIR)' || PATH="$$PATH:/usr/sbin:/sbin" ldconfig 2> /dev/null \
	    || echo "For programs to find the library in $(libdir), run as root: ldconfig"

#  `make install prefix=DIRECTORY` overrides the prefix that configure wrote into this file.
install-data-hook:
	sed -i 's|^prefix=.*|prefix=$(prefix)|' '$(DESTDIR)$(pkgconfigdir)/zgrid.pc'

EXTRA_DIST += $(DEBIAN) .dockerignore packaging/container/Containerfile packaging/container/entrypoint.sh \
    packaging/kubernetes/zgrid.yaml \
    packaging/zgridd.service.in packaging/zgridd-prepare.service.in packaging/zgrid-backup.service.in \
    packaging/cmake/zgrid-config.cmake.in \
    packaging/cmake/zgrid-config-version.cmake.in packaging/zgrid.conf \
    packaging/grafana/zgrid.json packaging/grafana/README.md
