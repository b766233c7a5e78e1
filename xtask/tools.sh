#!/usr/bin/env bash
# Installs the outside programs that tests run, into a directory of their own. No service starts.
#
#   tools.sh install     downloads them, unless they are there
#   tools.sh cross       downloads what builds for ARM and macOS need where rustup cannot add a target,
#                        unless it is there, and prints the directories to put first on the PATH
#   tools.sh path NAME   prints the path of etcd, etcd-current, etcdctl, pebble-current, promtool,
#                        actionlint, cargo-deny, cosign, uv, a python that has opentelemetry-proto, python-schemas, which has
#                        validators for JSON Schema and OpenAPI, or python-clouds, which has mypy, moto
#                        and the clients of examples/providers, or docker-current, a root directory with
#                        that engine; it waits for an installation that is in progress
set -euo pipefail
tools=${LEVELHEAD_TOOLS:-/var/tmp/levelhead-tools}
project=$(realpath "$(dirname "$0")/..")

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
    if [ ! -x bin/weed ]; then
        micromamba create -q -y -p "$tools/s3" -c conda-forge rclone seaweedfs
        ln -sf "$tools"/s3/bin/{rclone,weed} bin/
    fi
    if [ ! -x bin/actionlint ]; then
        micromamba create -q -y -p "$tools/actionlint" -c conda-forge --no-deps actionlint=1.7.12
        ln -sf "$tools/actionlint/bin/actionlint" bin/
    fi
    if [ ! -x bin/cargo-deny ]; then
        micromamba create -q -y -p "$tools/deny" -c conda-forge --no-deps cargo-deny=0.19.0
        ln -sf "$tools/deny/bin/cargo-deny" bin/
    fi
    if [ ! -x bin/python ]; then
        python3 -m pip install -q --disable-pip-version-check --target packages opentelemetry-proto
        printf '#!/bin/sh\nPYTHONPATH="%s" exec python3 "$@"\n' "$tools/packages" >bin/python
        chmod +x bin/python
    fi
    [ -x bin/uv ] || install_uv
    [ -x bin/python-clouds ] || install_clouds
    [ -x bin/python-schemas ] || install_schemas
    [ -x bin/pebble-current ] || install_current_servers
}

# Also fetches what the Django example requires, so that its test needs no network.
install_uv() {
    local version pip=(python3 -m pip -q --disable-pip-version-check)
    version=$(/usr/bin/python3 -c 'import sys; print("%d.%d" % sys.version_info[:2])')
    "${pip[@]}" download --only-binary :all: --python-version "$version" --dest wheels \
        --requirement "$project/examples/django/requirements.txt"
    "${pip[@]}" install --target uv uv
    ln -sf "$tools/uv/bin/uv" bin/
}

# Few of these modules are ever imported, so they are compiled on first use.
install_clouds() {
    python3 -m pip install -q --disable-pip-version-check --no-compile --no-warn-conflicts --upgrade \
        --target clouds --requirement "$project/examples/providers/requirements.txt" \
        botocore==1.45.8 requests==2.34.2 'moto[ec2]==5.2.7' flask==3.1.3 flask-cors==6.0.5 \
        mypy==2.5.0 botocore-stubs==1.43.126 types-boto3-lite==1.43.119 types-boto3-ec2==1.43.118
    printf '#!/bin/sh\nPYTHONPATH="%s" exec python3 "$@"\n' "$tools/clouds" >bin/python-clouds
    chmod +x bin/python-clouds
}

install_schemas() {
    python3 -m pip install -q --disable-pip-version-check --no-warn-conflicts --upgrade \
        --target schemas jsonschema==4.26.0 openapi-spec-validator==0.9.0
    printf '#!/bin/sh\nPYTHONPATH="%s" exec python3 "$@"\n' "$tools/schemas" >bin/python-schemas
    chmod +x bin/python-schemas
}

# Takes etcd, Pebble and Docker from Debian's unstable suite, with package lists of its own. Docker
# comes with all its libraries, as a root directory.
install_current_servers() {
    local dir=$tools/unstable keys=/usr/share/keyrings/debian-archive-keyring.gpg
    local apt=(apt-get -qq -o "Dir::Etc::SourceList=$dir/sources.list" -o Dir::Etc::SourceParts=-
        -o "Dir::State::Lists=$dir/lists" -o "Dir::Cache=$dir/cache" -o Acquire::Languages=none)
    rm -rf "$dir"
    mkdir -p "$dir/lists/partial" "$dir/cache"
    cd "$dir"
    echo "deb [signed-by=$keys] http://deb.debian.org/debian unstable main" >sources.list
    "${apt[@]}" update
    "${apt[@]}" download etcd-server pebble
    for package in ./*.deb; do dpkg -x "$package" files; done
    "${apt[@]}" -o Dir::State::status=/dev/null install --download-only --no-install-recommends -y \
        docker.io docker-cli docker-buildx busybox-static >/dev/null
    for package in cache/archives/*.deb; do dpkg -x "$package" docker; done
    for name in bin sbin lib lib64; do ln -s "usr/$name" "docker/$name"; done
    mkdir -p docker/{dev,tmp,proc,sys,run,old,var}
    rm -rf lists cache
    ln -sf "$dir/files/usr/bin/etcd" "$tools/bin/etcd-current"
    ln -sfn "$dir/docker" "$tools/bin/docker-current"
    ln -sf "$dir/files/usr/bin/pebble" "$tools/bin/pebble-current"
}

# The same Rust as on the PATH, with the source of its standard library, and zig as the C compiler
# for macOS.
cross() {
    local version
    version=$(rustc --version | cut -d ' ' -f 2)
    local dir=$tools/cross-$version
    mkdir -p "$dir"
    exec 8>"$dir/lock"
    flock 8
    if [ ! -e "$dir/complete" ]; then
        rm -rf "$dir/rust" "$dir/zig"
        micromamba create -q -y -p "$dir/rust" -c conda-forge --no-deps "rust=$version" \
            "rust-src=$version" "rust-std-$(rustc --print host-tuple)=$version" >&2
        python3 -m venv "$dir/zig"
        "$dir/zig/bin/pip" install -q --disable-pip-version-check ziglang==0.17.1 cargo-zigbuild==0.24.1 >&2
        touch "$dir/complete"
    fi
    echo "$dir/rust/bin:$dir/zig/bin"
}

case ${1:-} in
install) install ;;
cross) cross ;;
path)
    [ -d "$tools" ] && flock "$tools/lock" true && [ -x "$tools/bin/$2" ] && echo "$tools/bin/$2"
    ;;
*)
    echo "usage: tools.sh install | cross | path NAME" >&2
    exit 2
    ;;
esac
