#!/usr/bin/env bash
# Builds a Debian system with systemd, sshd, PostgreSQL and Docker, and unpacks qemu and a kernel. Parts that
# exist are kept. Needs root and mmdebstrap.
#
#   image.sh DIR [vm]
set -euo pipefail
mkdir -p "$1"
cd "$1"

if [ ! -d root/usr/lib/postgresql ]; then
    packages=systemd,systemd-sysv,dbus,dbus-user-session,libpam-systemd,udev,procps
    packages+=,jq,python3-minimal,docker.io,busybox-static,openssh-server,postgresql
    rm -rf root root.part
    mmdebstrap --quiet --mode=root --variant=essential --include="$packages" bookworm root.part
    mv root.part root
fi

# Unpacked, because installing qemu can remove other packages.
if [ "${2:-}" = vm ] && [ ! -d qemu ]; then
    kernel=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends/ { print $2 }')
    mapfile -t missing < <(apt-get -s install --reinstall --no-install-recommends \
        qemu-system-x86 qemu-system-common qemu-system-data seabios | awk '/^Inst/ { print $2 }')
    apt-get download -qq "$kernel" "${missing[@]}"
    for package in ./*.deb; do dpkg -x "$package" qemu.part && rm "$package"; done
    mv qemu.part qemu
fi
