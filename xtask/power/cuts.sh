#!/usr/bin/env bash
# Cuts the power of a server that has the driver, a site and a volume, at seeded moments of deploys, backups
# and restores. The server is a qemu guest, so it loses every write that was still in its page cache.
# Every third boot also has a clock that is an hour slow or fast.
#
# After each cut, the journal must be sound, the site must return without a command, and the volume must
# have the old content or the new. At the end, every archive that was reported as good must restore.
#
# Usage: cuts.sh LEVELHEAD [CUTS [SEED]]
set -euo pipefail

if [ -z "${POWER_CUTS_DIR:-}" ]; then
    POWER_CUTS_DIR=$(mktemp -d)
    export POWER_CUTS_DIR
    trap 'rm -rf "$POWER_CUTS_DIR"' EXIT
    cp "$1" "$POWER_CUTS_DIR/levelhead"
    here=$(cd "$(dirname "$0")" && pwd)
    (cd "$POWER_CUTS_DIR" && "$here/guest.sh" "$PWD/levelhead")
    unshare --net --pid --kill-child --mount-proc "$0" "$@"
    exit
fi

cuts=${2:-30}
RANDOM=${3:-1}
dir=$POWER_CUTS_DIR
ip link set lo up
export HOME=$dir XDG_STATE_HOME=$dir/state NO_COLOR=1

fail() {
    echo "FAILED: $*" >&2
    tail -n 20 "$dir/last" >&2
    guest 'tail -n 15 boot.log .levelhead/drivers/power/state/logs/*' >&2 || true
    levelhead status || true
    tail -n 20 "$dir/last" >&2
    exit 1
}

levelhead() {
    timeout 300 "$dir/levelhead" "$@" </dev/null >"$dir/last" 2>&1
}

guest() {
    ssh -F "$dir/ssh_config" -p 2222 root@127.0.0.1 "$@"
}

eventually() {
    local deadline=$((SECONDS + 180))
    until "$@" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || return 1
        sleep 0.3
    done
}

# The argument is the error of the guest's clock, in seconds.
boot() {
    qemu-system-x86_64 -accel tcg -m 1024 -display none -serial "file:$dir/console" \
        -kernel "$dir/vmlinuz" -initrd "$dir/initrd" -append 'console=ttyS0 quiet mitigations=off' \
        -rtc "base=$(date -u -d "$1 seconds" +%FT%T)" -drive "file=$dir/disk.img,format=raw,if=virtio" \
        -nic user,model=virtio-net-pci,hostfwd=tcp:127.0.0.1:2222-:2222,hostfwd=tcp:127.0.0.1:8080-:8080 &
    qemu=$!
    eventually guest true || fail "the guest does not boot: $(cat "$dir/console")"
}

page() {
    curl -sf -m 5 --noproxy '*' "http://127.0.0.1:8080/$1"
}

# The volume has 60 files of 200 kB, a label, and the digests of all those.
write_data() {
    levelhead exec web -- sh -ec "cd data; echo $1 >label
        for file in \$(seq 60); do head -c 200000 /dev/urandom >file\$file; done
        sha256sum label file* >sums; sync" || fail "cannot write to the volume"
}

is_data_whole() {
    levelhead exec web -- sh -ec 'cd data; sha256sum -cs sums; ls | wc -l | grep -qx 62'
}

is_at_rest() {
    levelhead wait --timeout 5s && page version
}

mkdir -p "$dir/project/site"
cd "$dir/project"
echo "[127.0.0.1]:2222 $(cat "$dir/root/etc/key.pub")" >"$dir/known_hosts"
printf '%s\n' "IdentityFile $dir/id" "UserKnownHostsFile $dir/known_hosts" 'BatchMode yes' \
    'ConnectTimeout 5' >"$dir/ssh_config"
cat >cluster.toml <<EOF
run = "power"
driver.host = "web1"

[provider.servers]
kind = "ssh"
hosts = [{ name = "web1", address = "root@127.0.0.1:2222" }]
ssh_config = "$dir/ssh_config"

[volume.data]
backup = { schedule = "0 3 1 1 *", to = "~/backups", stop = true }

[group.web]
provider = "servers"
boot.source = "site"
boot.command = "httpd -f -p 8080"
boot.ports = { http = 8080 }
boot.volumes = ["data:data"]
boot.settle = "200ms"
EOF

echo 0 >site/version
boot 0
levelhead up --yes || fail "the first deploy"
write_data 0

# The label of each archive that was reported as good.
declare -A archives
# The milliseconds that each action takes without a cut.
declare -A lengths

act() {
    case $1 in
    deploy) levelhead up --yes ;;
    backup) levelhead volume backup data --json ;;
    restore) levelhead volume restore data "$first" --stop --yes ;;
    esac
}

note_archive() {
    archives[$(grep '^[{ }]' "$dir/last" | jq -r .path)]=$1
}

for action in deploy backup restore; do
    echo "$action" >site/version
    began=$(date +%s%3N)
    act "$action" || fail "$action without a cut"
    lengths[$action]=$(($(date +%s%3N) - began))
    if [ "$action" = backup ]; then
        note_archive 0
        first="web1:${!archives[*]}"
    fi
done

actions=(deploy backup restore)
for cut in $(seq "$cuts"); do
    action=${actions[cut % 3]}
    write_data "$cut"
    before=$(page version)
    if [ "$action" = deploy ]; then
        echo "$cut" >site/version
    fi

    # A third of the cuts come right after the command has reported its success.
    delay=$((RANDOM * 32768 + RANDOM))
    delay=$((delay % (lengths[$action] * 3 / 2)))
    rm -f "$dir/done"
    { act "$action" && touch "$dir/done"; } &
    command=$!
    deadline=$(($(date +%s%3N) + delay))
    while [ "$(date +%s%3N)" -lt "$deadline" ] && [ ! -e "$dir/done" ]; do sleep 0.01; done
    kill -9 "$qemu"
    wait "$qemu" "$command" 2>/dev/null || true

    result=interrupted
    if [ -e "$dir/done" ]; then
        result=finished
        [ "$action" != backup ] || note_archive "$cut"
    fi
    skew=$((RANDOM % 3 == 0 ? (RANDOM % 2 * 2 - 1) * 3600 : 0))
    echo "cut $cut: $action, $result after at most $delay ms; the clock is off by $skew s"

    boot "$skew"
    eventually page version || fail "the site does not return"
    eventually is_at_rest || fail "the run does not converge"
    levelhead journal verify || fail "the journal is damaged"
    eventually is_data_whole || fail "the volume is torn"

    found="$(page version) $(page data/label)"
    case $action-$result in
    deploy-finished) allowed=("$cut $cut") ;;
    deploy-interrupted) allowed=("$cut $cut" "$before $cut") ;;
    restore-finished) allowed=("$before 0") ;;
    restore-interrupted) allowed=("$before 0" "$before $cut") ;;
    *) allowed=("$before $cut") ;;
    esac
    printf '%s\n' "${allowed[@]}" | grep -qxF "$found" || fail "the version and the data are '$found'"

    litter=$(guest "find .levelhead/runs -name '*.restoring'")
    [ -z "$litter" ] || fail "a restore has left $litter"
done

for archive in "${!archives[@]}"; do
    levelhead volume restore data "web1:$archive" --stop --yes || fail "$archive does not restore"
    is_data_whole || fail "$archive is torn"
    [ "$(page data/label)" = "${archives[$archive]}" ] || fail "$archive has other data"
done
echo "passed: $cuts cuts, and ${#archives[@]} archives that were reported as good"
