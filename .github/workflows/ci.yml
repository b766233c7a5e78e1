name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The tests need Debian's packages, root, namespaces and a Docker Engine that sees their files.
    container:
      image: rust:1.95-bookworm
      options: --privileged --init --cgroupns=host --volume /var/lib/docker
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-nextest
      - name: Install the tools that .ci/run expects
        run: |
          git config --global --add safe.directory "$PWD"
          rustup component add clippy rustfmt
          apt-get update -qq
          apt-get install -y -qq docker.io python3-pip python3-venv
      - name: Start a Docker Engine in place of the runner's
        run: |
          umount /var/run/docker.sock
          rm /var/run/docker.sock
          setsid dockerd >/var/log/dockerd.log 2>&1 &
          timeout 60 sh -c 'until docker info; do sleep 1; done'
      - run: .ci/run
