name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

env:
  DOTNET_NOLOGO: 1
  DOTNET_CLI_TELEMETRY_OPTOUT: 1

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, windows-2025, macos-15]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - run: dotnet test
      - run: dotnet run --project samples/Cluster

  # Analyzers, long tests, mutants and packages, and beside them the slow tests. The tests of upgrades build earlier releases from the history.
  full:
    strategy:
      fail-fast: false
      matrix:
        command: [.ci/run, .ci/run slow]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # .ci/run installs Debian 12's packages as root, and its tests create network namespaces and mount file systems. This image is Debian 12 with
    # npm, git, a C compiler and ICU.
    container:
      image: node:26-bookworm
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      # The checkout belongs to the runner's user, so git would refuse to read it as root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: bash ${{ matrix.command }}
