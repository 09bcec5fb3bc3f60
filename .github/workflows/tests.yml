# Runs ./runtests on Debian 12. tools/release.sh checks this file with actionlint.
# SPDX-License-Identifier: MPL-2.0
name: Tests

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  runtests:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      # An init process reaps the servers that tests kill, and Chromium needs more than the default shared memory.
      options: --init --shm-size=1g
    steps:
      # Without git, the checkout action downloads an archive that has no history.
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      # The upgrade tests build earlier releases from the history.
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      # Debian 12's Go is too old for the Go client. ./runtests installs the other languages.
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      - run: ./runtests default tsan
      - name: Save the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: |
            build/logs
            build/*/tests/**/*.log
            build/*/tools/*.log
          retention-days: 14
