# The checks that take too long for every change, or whose result changes without a commit.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml
    with:
      full: true

  xtask:
    strategy:
      fail-fast: false
      matrix:
        task:
          - sim --seeds 2000
          - fuzz
          - walk --seeds 20
          - walk --seeds 10 --hosts
          - upgrade
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: rust:1.95-bookworm
      options: --privileged --init --cgroupns=host
    env:
      CARGO_INCREMENTAL: 0
      CARGO_PROFILE_DEV_DEBUG: 0
    steps:
      # `upgrade` builds the last release from its commit.
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: xtask/runner.sh hosts
      - run: cargo xtask ${{ matrix.task }}

  # An install from source on a Mac builds the binaries for its servers with musl. Nothing else does.
  musl:
    runs-on: macos-15
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: xtask/runner.sh rust
      - run: rustup target add x86_64-unknown-linux-musl aarch64-unknown-linux-musl
      - run: brew install zig
      - run: cargo install --locked cargo-zigbuild
      - run: cargo xtask dist --hosts "$RUNNER_TEMP/prefix"
      - uses: actions/upload-artifact@v7
        with:
          name: musl
          path: ${{ runner.temp }}/prefix/libexec/levelhead
          if-no-files-found: error
          retention-days: 1

  musl-on-linux:
    needs: musl
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 15
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: musl
      - run: install "linux-$(uname -m)" levelhead
      - run: ./levelhead doctor --provider process

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-audit
      - run: cargo audit
