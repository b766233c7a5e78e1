# Builds the packages of a tag such as v0.1.3, and attaches them to a draft release.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml
    with:
      full: true

  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: rust:1.95-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: xtask/runner.sh cross
      - run: cargo xtask dist --tag "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with:
          name: linux
          path: target/packages
          if-no-files-found: error

  # Tries the ARM binary, which the first job cannot run.
  arm:
    needs: linux
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: linux
          path: target/packages
      - run: xtask/runner.sh rust
      - run: tar -xzf target/packages/*-aarch64-linux.tar.gz --strip-components=1 -C "$RUNNER_TEMP"
      - run: cargo xtask dist --prebuilt "$RUNNER_TEMP/libexec/levelhead"

  # Adds the tarball for Apple silicon, and its checksum.
  mac:
    needs: linux
    runs-on: macos-15
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: linux
          path: target/packages
      - run: xtask/runner.sh rust
      - run: tar -xzf target/packages/*-aarch64-linux.tar.gz --strip-components=1 -C "$RUNNER_TEMP"
      - run: cargo xtask dist --prebuilt "$RUNNER_TEMP/libexec/levelhead"
      - uses: actions/upload-artifact@v7
        with:
          name: linux-and-mac
          path: target/packages
          if-no-files-found: error

  # Only this job may write to the repository, and it runs none of the build's code.
  # If the Mac job fails, so does the workflow, but the draft still gets the Linux packages.
  draft:
    needs: [ci, arm, mac]
    if: ${{ !cancelled() && needs.ci.result == 'success' && needs.arm.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: ${{ needs.mac.result == 'success' && 'linux-and-mac' || 'linux' }}
      - run: sha256sum --check SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
