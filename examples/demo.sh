#!/bin/sh
# Builds Levelhead, and opens its console on five demo servers. When the console ends, they are
# stopped and their state is deleted.
#
# Usage: examples/demo.sh [BINARY]    With the path of a binary, nothing is built.
set -eu

if [ $# = 0 ]; then
    cd "$(dirname "$0")/.."
    # Cargo calls this script again with the binary, wherever its target directory is.
    exec cargo run --locked --profile try --no-default-features \
        --config "build.rustflags = ['--cap-lints=allow']" \
        --config "target.'cfg(unix)'.runner = ['sh', 'examples/demo.sh']"
fi
case $1 in
    /*) levelhead=$1 ;;
    *) levelhead=$PWD/$1 ;;
esac

# These could point the commands below at a real run.
for name in $(env | sed -n 's/^\(LEVELHEAD_[A-Z0-9_]*\)=.*/\1/p'); do
    unset "$name"
done

clean_up() {
    trap '' HUP INT QUIT TERM
    # Another Ctrl-C interrupts `down`, so it is repeated.
    tries=0
    while [ -d state ] && ! "$levelhead" down --yes </dev/null >log 2>&1; do
        tries=$((tries + 1))
        if [ "$tries" = 20 ]; then
            cat log >&2
            echo "The demo did not stop. Run: $levelhead --state-dir $dir/state down $dir/cluster.toml" >&2
            exit 1
        fi
    done
    cd /
    rm -rf "$dir"
    echo "The demo's servers are stopped, and its state is deleted."
}

dir=$(mktemp -d "${TMPDIR:-/tmp}/levelhead-demo.XXXXXX")
cd "$dir"
dir=$PWD
export LEVELHEAD_STATE_DIR="$dir/state" XDG_STATE_HOME="$dir"
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' HUP QUIT TERM

"$levelhead" init --run demo --json >/dev/null
"$levelhead" console
