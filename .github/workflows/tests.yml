# Runs .ci/run on Debian 12 for every change, and each step of `./runtests all` in its own job every night.
# tools/release.sh checks this file with actionlint.
# SPDX-License-Identifier: MPL-2.0
name: Tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      all:
        description: Run all steps, as at night
        type: boolean

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        env:
          ALL: ${{ github.event_name == 'schedule' || inputs.all }}
        run: |
          steps=ci
          if [ "$ALL" = true ]; then steps=$(./runtests --steps); fi
          echo "steps=$(echo "$steps" | jq -Rnc '[inputs]')" >> "$GITHUB_OUTPUT"

  runtests:
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.plan.outputs.steps) }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.step == 'ci' && 120 || 360 }}
    container:
      image: debian:12
      # An init process reaps the servers that tests kill, and Chromium needs more than the default shared memory.
      # The nightly steps also boot systemd and create network namespaces, which needs privileges.
      options: --init --shm-size=1g ${{ matrix.step != 'ci' && '--privileged' || '' }}
    steps:
      # Without git, the checkout action downloads an archive that has no history.
      - name: Install git and download tools
        run: |
          apt-get update
          apt-get install -y --no-install-recommends bzip2 ca-certificates curl git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      # The upgrade tests build earlier releases from the history.
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      # Debian 12's languages are older than the project requires, and ./runtests would skip their tests.
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: "25"
      - uses: actions/setup-node@v7
        with:
          node-version: "26"
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: "1.100"
          components: clippy, rustfmt
      - name: Install Maven
        env:
          VERSION: 3.10.3
          RELEASES: https://archive.apache.org/dist/maven/maven-3
        run: |
          curl -fsSL -o /opt/maven.tar.gz "$RELEASES/$VERSION/binaries/apache-maven-$VERSION-bin.tar.gz"
          tar -xzf /opt/maven.tar.gz -C /opt
          echo "/opt/apache-maven-$VERSION/bin" >> "$GITHUB_PATH"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          generate-run-shell: false
      # These come from conda-forge, because actions/setup-python has builds only for Ubuntu. Only the commands
      # are added to the path, and GCC uses Debian's headers and libraries.
      - name: Install Python, CMake and GCC
        run: |
          python=$(cat .python-version)
          micromamba create --yes --prefix /opt/tools --override-channels --channel conda-forge \
            "python=$python" cmake=4.4
          micromamba create --yes --prefix /opt/compiler --override-channels --channel conda-forge \
            gcc_impl_linux-64=16 gxx_impl_linux-64=16
          ln -s "/opt/tools/bin/python$python" /opt/tools/bin/cmake /usr/local/bin
          arch=x86_64-linux-gnu
          flags="--sysroot=/ -B/usr/lib/$arch -idirafter /usr/include/$arch -Wl,-rpath-link,/usr/lib/$arch"
          for name in gcc g++; do
            printf '#!/bin/sh\nexec /opt/compiler/bin/x86_64-conda-linux-gnu-%s %s "$@"\n' "$name" "$flags" \
              > "/usr/local/bin/$name"
            chmod +x "/usr/local/bin/$name"
          done
          ln -s gcc /usr/local/bin/cc
          ln -s g++ /usr/local/bin/c++
      - if: matrix.step == 'ci'
        run: sh .ci/run
      - if: matrix.step != 'ci'
        run: ./runtests ${{ matrix.step }}
      - name: Save the logs
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ matrix.step }}
          path: |
            build/logs
            build/*/tests/**/*.log
            build/*/tools/*.log
            build/fuzz/fuzz/*-*
          retention-days: 14
