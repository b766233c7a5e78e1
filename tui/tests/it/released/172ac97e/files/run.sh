# shellcheck shell=bash
# The functions that the scripts of this release share.
# shellcheck source=/dev/null
. /mnt/tests/released/d3b35d42/files/app.sh

use_cloud() { cp /mnt/tests/released/0c5449bb/files/cloud.py .; }

# Makes three releases: of the code's version 1, of another value in `.env`, and of version 2.
make_releases() {
    printf '%s\n' COLOUR=red SLACK_HOOK=4242424241 API_TOKEN=4242424242 >.env
    write_app 1
    given up "$@" --yes -m "version 1"
    sed -i s/red/green/ .env
    given up "$@" --yes -m "green"
    write_app 2
    given up "$@" --yes -m "version 2"
}

# restore_once FILE: leaves "good" in that file of the volume, and "replaced" in the folder that the restore keeps.
restore_once() {
    echo good >"$1"
    given volume snapshot data good
    echo replaced >"$1"
    given volume restore data good --stop --yes
}

volume_folder() { levelhead volume list --json | jq -r '.volumes[0].location | sub("^[^/]*"; "")'; }
snapshots() { levelhead volume list --json | jq -c '[.volumes[0].snapshots[] | {name, files, bytes}] | sort_by(.name)'; }
releases() { levelhead history --json | jq -c '.releases | map({number, kind, result, to: [.groups[].to]})'; }
revisions() { levelhead status --json | jq -c '[.groups[] | {group, revision}]'; }

# The identity of each node whose slot starts with $1. A replacement changes it.
nodes() {
    levelhead status --json | jq -c --arg name "${1-}" '[.nodes[] | select(.slot | startswith($name)) | {slot, attempt, lease}]'
}

servers() { pgrep -f '^/mnt/bin/python3 -S serve.py'; }
driver_version() { "/proc/$(levelhead status --json | jq .driver.pid)/exe" version; }

# The variables of `.env` that the servers have.
variables() {
    for pid in $(servers); do tr '\0' '\n' <"/proc/$pid/environ"; done |
        grep -E '^(API_TOKEN|COLOUR|SLACK_HOOK)=' | sort -u | paste -sd ' '
}

# The code and the variables of `web`, on this machine and on the servers.
serving() { echo "$(curl -fsS --retry 20 --retry-all-errors --retry-delay 1 localhost:8080 2>/dev/null) $(variables)"; }
site() { echo "$(visit /mnt/host1 192.0.2.12 --retry 20 --retry-all-errors --retry-delay 1 2>/dev/null) $(variables)"; }
