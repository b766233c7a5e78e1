name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      full:
        type: boolean
        required: true

permissions:
  contents: read

concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # Before a release, one machine runs everything.
  full:
    if: ${{ inputs.full }}
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    # The tests need Debian's packages, root, namespaces and a Docker Engine that sees their files.
    container: &container
      image: rust:1.95-bookworm
      options: --privileged --init --cgroupns=host --volume /var/lib/docker
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-nextest
      - run: xtask/runner.sh ci
      - run: .ci/run --full

  lint:
    if: ${{ !inputs.full }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: *container
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-nextest
      - run: xtask/runner.sh ci
      - run: .ci/run --part lint

  build:
    if: ${{ !inputs.full }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: *container
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-nextest
      - run: xtask/runner.sh ci
      - run: .ci/run --part build
      - uses: actions/upload-artifact@v7
        with:
          name: tests
          path: target/tests.tar.zst
          compression-level: 0
          if-no-files-found: error
          retention-days: 1

  tests:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        partition: [1, 2, 3, 4]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: *container
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-nextest
      - run: xtask/runner.sh ci
      - uses: actions/download-artifact@v8
        with:
          name: tests
          path: target
      - run: .ci/run --part ${{ matrix.partition }}/4

  mac:
    if: ${{ !inputs.full }}
    runs-on: macos-15
    timeout-minutes: 90
    env:
      CARGO_INCREMENTAL: 0
      CARGO_PROFILE_DEV_DEBUG: 0
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-nextest
      - run: xtask/runner.sh rust
      - run: cargo xtask test --quick
      - run: cargo xtask test xtask install_script
        if: ${{ !cancelled() }}
      # 256 open files is the default of a Mac, and its watcher gets only a share of them.
      - name: Run dev in a project with 1,000 folders
        if: ${{ !cancelled() }}
        timeout-minutes: 30
        run: |
          cargo build --locked -p tui --bin levelhead
          mkdir "$RUNNER_TEMP/project"
          cd "$RUNNER_TEMP/project"
          mkdir folder{1..1000}
          touch folder{1..1000}/module.py
          echo 'import time; time.sleep(600)' > worker.py
          echo 'worker: python3 worker.py' > Procfile
          ulimit -Sn 256
          "$GITHUB_WORKSPACE/target/debug/levelhead" dev --exec true
