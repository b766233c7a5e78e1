#!/usr/bin/env bash
# Prepares a runner for a job of .github/workflows/. On Linux, that is a container of Debian with Rust.
#
#   runner.sh ci      for .ci/run
#   runner.sh hosts   for the walks and the upgrades
#   runner.sh cross   for the Linux packages
#   runner.sh rust    for a runner without a container: selects the oldest Rust that is supported
set -euo pipefail
cd "$(dirname "$0")/.."

if [ "${GITHUB_ACTIONS:-}" != true ]; then
    echo "runner.sh changes the whole machine, so it runs only in a hosted workflow" >&2
    exit 2
fi

install() {
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq "$@"
}

# The runner's own engine does not see the files of the container.
start_docker() {
    umount /var/run/docker.sock
    rm /var/run/docker.sock
    setsid dockerd >/var/log/dockerd.log 2>&1 &
    timeout 60 sh -c 'until docker info; do sleep 1; done'
}

git config --global --add safe.directory "$PWD"
case ${1:-} in
ci)
    rustup component add clippy rustfmt
    install docker.io python3-pip python3-venv
    start_docker
    ;;
hosts)
    install --no-install-recommends busybox-static containerd iproute2 iptables jq nginx-light \
        openssh-server pebble postgresql procps redis-server runc
    xtask/kubernetes/cluster.sh install
    ;;
cross)
    rustup target add aarch64-unknown-linux-gnu
    install --no-install-recommends gcc-aarch64-linux-gnu libc6-dev-arm64-cross
    ;;
rust)
    version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
    rustup toolchain install --profile minimal "$version"
    rustup default "$version"
    ;;
*)
    echo "usage: runner.sh ci | hosts | cross | rust" >&2
    exit 2
    ;;
esac
