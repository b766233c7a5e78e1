#!/bin/sh
# Installs or upgrades Levelhead from a release, without root.
#
#   sh install.sh RELEASE [PREFIX]
#
# It changes no installed file until the package has matched its checksum and its binary has run.
# Only the last line does anything, so a download of this script that was cut short is harmless.
set -eu

# The suffix of a file that is about to replace an installed one.
pending=.levelhead-new
lock_seconds=20

usage() {
    cat <<'END'
usage: sh install.sh RELEASE [PREFIX]

  RELEASE  The URL of the release's files: that of its SHA256SUMS, without the file name
  PREFIX   The folder that gets bin/, libexec/ and share/ [default: ~/.local]
END
}

fail() {
    printf 'error: %s\n' "$*" >&2
    exit 1
}

has() {
    command -v "$1" >/dev/null 2>&1
}

# Prints this machine's part of a package's name.
platform() {
    machine=$(uname -sm)
    # Under Rosetta, a shell on Apple silicon reports an Intel processor.
    if [ "$machine" = 'Darwin x86_64' ] && [ "$(sysctl -n hw.optional.arm64 2>/dev/null)" = 1 ]; then
        machine='Darwin arm64'
    fi
    case $machine in
    'Linux x86_64') echo x86_64-linux ;;
    'Linux aarch64') echo aarch64-linux ;;
    'Darwin arm64') echo aarch64-macos ;;
    *) fail "there is no package for $machine; the README says how to install from source" ;;
    esac
}

require_tools() {
    has curl || has wget || fail "neither curl nor wget is installed; install one of them"
    has sha256sum || has shasum || fail "neither sha256sum nor shasum is installed; install one of them"
    for tool in tar gzip find; do
        has $tool || fail "$tool is not installed; install the package that has it"
    done
}

download() {
    if has curl; then
        redirects='=http,https'
        case $release in https://*) redirects='=https' ;; esac
        curl --fail --silent --show-error --globoff --location --proto-redir "$redirects" \
            --connect-timeout 30 --speed-time 60 --output "$work/$1" "$release/$1"
    else
        # No -T for a shorter timeout: the busybox of Debian 12 crashes on it.
        wget -q -t 1 -O "$work/$1" "$release/$1"
    fi || fail "could not download $release/$1; check the address, the network and the free space in $prefix, and try again"
}

sha256() {
    if has sha256sum; then sha256sum; else shasum -a 256; fi | cut -d ' ' -f 1
}

# Downloads and verifies the package, and unpacks it as $files.
fetch() {
    download SHA256SUMS
    entry=$(grep -E "^[0-9a-f]{64} [ *]levelhead-[0-9A-Za-z.+-]+-$target\.tar\.gz\$" "$work/SHA256SUMS") ||
        fail "$release/SHA256SUMS lists no package for $target; check the address, or install from source"
    [ "$(echo "$entry" | grep -c .)" = 1 ] ||
        fail "$release/SHA256SUMS lists several packages for $target; use the address of one release"
    package=${entry##*[ *]}
    echo "Downloading $package"
    download "$package"
    [ "$(sha256 <"$work/$package")" = "${entry%% *}" ] ||
        fail "$package does not match its checksum, so it was not installed; try again, and distrust $release if this repeats"
    (cd "$work" && tar -xzof "$package") || fail "could not unpack $package; check the free space in $prefix"
    files=$work/${package%.tar.gz}
    "$files/bin/levelhead" version >/dev/null </dev/null ||
        fail "the binary of $package does not run in $prefix; choose another PREFIX, or install from source"
    # The systemd unit names /usr/local/bin.
    [ "$prefix" = /usr/local ] || rm -rf "$files/lib/systemd"
}

# Without the lock, two installations could leave binaries of different versions.
take_lock() {
    waited=0
    until ln -s "$work/owner" "$lock" 2>/dev/null; do
        [ $waited -gt 0 ] || echo "Waiting for another installation"
        [ $waited -lt $lock_seconds ] ||
            fail "could not create $lock; if no other installation is running, delete it and try again"
        waited=$((waited + 1))
        sleep 1
    done
}

# First moves each file beside its destination, which may fail, and then renames them all. A rename
# does not disturb a program that is running.
replace_files() {
    (cd "$files" && find . ! -type d) >"$work/found"
    cut -c 3- "$work/found" >"$work/list"
    take_lock
    while read -r file; do
        to=$prefix/$file
        [ ! -d "$to" ] || fail "$to is a folder; move it away and try again"
        if ! { mkdir -p "${to%/*}" && mv -f "$files/$file" "$to$pending"; }; then
            fail "could not write $to; check its permissions and the free space, or choose another PREFIX"
        fi
    done <"$work/list"
    trap '' HUP INT TERM
    while read -r file; do
        mv -f "$prefix/$file$pending" "$prefix/$file" ||
            fail "could not replace $prefix/$file, so the installation is incomplete; delete that file and try again"
    done <"$work/list"
    : >"$work/list"
}

clean_up() {
    trap '' HUP INT TERM
    if [ "$(readlink "$lock")" = "$work/owner" ]; then
        while read -r file; do
            rm -f "$prefix/$file$pending" 2>/dev/null || true
        done <"$work/list"
        rm -f "$lock"
    fi
    rm -rf "$work"
}

create_work_folder() {
    # Below the prefix, because /tmp may be small or forbid programs.
    if ! { mkdir -p "$prefix" && work=$(mktemp -d "$prefix/.levelhead-install.XXXXXX"); }; then
        fail "could not write to $prefix; pass a folder of your own as PREFIX"
    fi
    lock=$prefix/.levelhead-lock
    trap clean_up EXIT
    trap 'exit 129' HUP
    trap 'exit 130' INT
    trap 'exit 141' PIPE
    trap 'exit 143' TERM
    # An installation that was killed has left its download.
    find "$prefix/." -maxdepth 1 -name '.levelhead-install.??????' -mtime +0 -exec rm -rf {} + || true
}

report() {
    printf 'Installed %s as %s\n' "${package%.tar.gz}" "$prefix/bin/levelhead"
    found=$(command -v levelhead) || found=
    if [ -z "$found" ]; then
        printf 'Add %s to your PATH.\n' "$prefix/bin"
    elif [ "$found" != "$prefix/bin/levelhead" ]; then
        printf 'Your PATH finds %s. Put %s first in it.\n' "$found" "$prefix/bin"
    fi
    if $is_upgrade; then
        printf 'Drivers keep their version until you restart them. First read "Action needed" in %s\n' \
            "$prefix/share/doc/levelhead/CHANGELOG.md"
    fi
}

main() {
    case $#:${1:-} in
    1:-h | 1:--help)
        usage
        return
        ;;
    [12]:https://?* | [12]:http://?* | [12]:file://?*) release=${1%/} ;;
    *)
        usage >&2
        exit 2
        ;;
    esac
    prefix=${2-${HOME:?is not set; pass a PREFIX}/.local}
    case $prefix in
    '' | -* | '~'*) fail "PREFIX is '$prefix'; pass the full path of a folder" ;;
    /*) ;;
    *) prefix=$PWD/$prefix ;;
    esac
    [ "$prefix" = / ] || prefix=${prefix%/}
    target=$(platform)
    require_tools
    is_upgrade=false
    [ ! -e "$prefix/bin/levelhead" ] || is_upgrade=true
    create_work_folder
    fetch
    replace_files
    report
}

main "$@"
