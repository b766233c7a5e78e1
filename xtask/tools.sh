#!/usr/bin/env bash
# Installs the outside programs that tests run, into a directory of their own. No service starts.
#
#   tools.sh install     downloads them, unless they are there
#   tools.sh path NAME   prints the path of etcd, etcdctl, promtool, cosign, or a python that has
#                        opentelemetry-proto; it waits for an installation that is in progress
set -euo pipefail
tools=${LEVELHEAD_TOOLS:-/var/tmp/levelhead-tools}

install() {
    mkdir -p "$tools/bin"
    cd "$tools"
    exec 8>lock
    flock 8
    if [ ! -x bin/promtool ]; then
        apt-get update -qq
        apt-get download -qq etcd-server etcd-client prometheus
        for package in ./*.deb; do dpkg -x "$package" debian; done
        ln -sf "$tools"/debian/usr/bin/{etcd,etcdctl,promtool} bin/
    fi
    if [ ! -x bin/cosign ]; then
        micromamba create -q -y -p "$tools/conda" -c conda-forge cosign
        ln -sf "$tools/conda/bin/cosign" bin/
    fi
    if [ ! -x bin/python ]; then
        python3 -m pip install -q --disable-pip-version-check --target packages opentelemetry-proto
        printf '#!/bin/sh\nPYTHONPATH="%s" exec python3 "$@"\n' "$tools/packages" >bin/python
        chmod +x bin/python
    fi
}

case ${1:-} in
install) install ;;
path)
    [ -d "$tools" ] && flock "$tools/lock" true && [ -x "$tools/bin/$2" ] && echo "$tools/bin/$2"
    ;;
*)
    echo "usage: tools.sh install | path NAME" >&2
    exit 2
    ;;
esac
