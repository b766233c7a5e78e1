#!/usr/bin/env bash
# Unpacks qemu, an ARM kernel, and an ARM system with sshd and busybox, all from Debian's packages.
# Parts that exist are kept.
#
#   image.sh DIR
set -euo pipefail
mkdir -p "$1"
cd "$1"

# Unpacks the downloaded packages into the folder $1.
unpack() {
    rm -rf "$1.part"
    for package in ./*.deb; do dpkg -x "$package" "$1.part"; done
    rm ./*.deb
    mv "$1.part" "$1"
}

# The options of an apt that knows only ARM packages, and leaves this machine's lists alone.
arm=(-o APT::Architecture=arm64 -o APT::Architectures=arm64 -o "Dir::Cache=$PWD/apt/cache"
    -o "Dir::State::lists=$PWD/apt/lists" -o "Dir::State::status=$PWD/apt/status")

rm -f ./*.deb
if [ ! -d root ]; then
    rm -rf kernel
    mkdir -p apt/lists/partial apt/cache/archives/partial
    : >apt/status
    apt-get "${arm[@]}" update -qq
    kernel=$(apt-cache "${arm[@]}" depends linux-image-cloud-arm64 | awk '/Depends/ { print $2 }')
    apt-get "${arm[@]}" download -qq "$kernel"
    unpack kernel
    mapfile -t packages < <(apt-get "${arm[@]}" -s install --no-install-recommends openssh-server |
        awk '/^Inst (lib|zlib|openssh)/ { print $2 }')
    apt-get "${arm[@]}" download -qq busybox-static "${packages[@]}"
    unpack root
    rm -r apt
fi

# Unpacked, because installing qemu can remove other packages.
if [ ! -d qemu ]; then
    mapfile -t packages < <(apt-get -s install --reinstall --no-install-recommends \
        qemu-system-arm qemu-system-common qemu-system-data | awk '/^Inst/ { print $2 }')
    apt-get download -qq "${packages[@]}"
    unpack qemu
fi
