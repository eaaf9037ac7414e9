name: Release

on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

env:
  DOTNET_NOLOGO: 1
  DOTNET_CLI_TELEMETRY_OPTOUT: 1

jobs:
  # Builds and verifies the files of a release. Publishing them is a manual step.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    # .ci/run and the smoke run on emulated platforms need root on Debian 12, and create network namespaces.
    container:
      image: node:26-bookworm
      options: --privileged --init --shm-size 2g
    steps:
      # The packages are validated against the last release, which is built from the history.
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-dotnet@v6
        with:
          # The programs contain the SDK's runtime, so they need its latest patch. global.json would install the first.
          dotnet-version: 11.0.x
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      # The native program needs a linker and the headers of zlib. The other programs pack and verify the archives.
      - run: apt-get update && apt-get install -y --no-install-recommends clang zlib1g-dev curl zip unzip
      # The checkout belongs to the runner's user, so git would refuse to read it as root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # A known vulnerability in any dependency is a warning, and warnings fail the build.
      - run: eng/release.sh -p:NuGetAudit=true -p:NuGetAuditMode=all
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: artifacts/release
          if-no-files-found: error
