#!/bin/sh
# The first program of the driver's Pod. It keeps the installed driver of the run in $1 running.
# As process 1, it also reaps the driver and its proxies.
state=$1/state
pid=
# /tmp is on the claim, and has what the last Pod has left.
rm -rf /tmp/* /tmp/.[!.]*

stop() {
    if [ -n "$pid" ] && kill "$pid"; then
        while kill -0 "$pid" 2>/dev/null; do sleep 1; done
    fi
    exit 0
}
trap stop TERM

while sleep 1; do
    if [ -n "$pid" ] && kill -0 "$pid" 2>/dev/null; then continue; fi
    pid=
    if [ ! -e "$state/systemd/service.json" ] || [ -e "$LEVELHEAD_DRIVER_STOPPED_FILE" ]; then continue; fi
    # The uploads of earlier builds would fill the disk. A command sends its own again.
    find "$HOME/.levelhead/bin" -name levelhead -mtime +30 -exec rm {} +
    # This also prints the process of a driver that runs already.
    pid=$("$state/systemd/levelhead" driver -d --json "$1/project/cluster.toml" --state-dir "$state" | tr -cd 0-9)
done
