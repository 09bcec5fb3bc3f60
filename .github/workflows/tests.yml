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
      - uses: actions/checkout@v4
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
      - if: matrix.step == 'ci'
        run: sh .ci/run
      - if: matrix.step != 'ci'
        run: ./runtests ${{ matrix.step }}
      - name: Save the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.step }}
          path: |
            build/logs
            build/*/tests/**/*.log
            build/*/tools/*.log
            build/fuzz/fuzz/*-*
          retention-days: 14
