#!/usr/bin/env bash
# Runs at each boot of the system that run.sh starts. The first boot installs a user unit for `app`
# and a system unit for root, and reboots. The second checks what happened, and powers off.
#
# This script's own cgroup stands for a login session: it is outside both units.
set -u
mode=$1
failures=/var/lib/failures

check() {
    if "${@:2}"; then echo "ok: $who: $1"; else echo "FAILED: $who: $1" | tee -a $failures; fi
}

same() {
    [ "$1" = "$2" ] || { printf 'expected: %s\nfound:    %s\n' "$1" "$2" && false; }
}

eventually() {
    local end=$((SECONDS + 300))
    until "$@"; do
        [ $SECONDS -lt $end ] || return 1
        sleep 2
    done
}

# Selects the run of `app` or of `root`.
select_run() {
    who=$1 dir=/srv/$1 scope=--user
    [ "$who" = app ] || scope=--system
}

as_owner() {
    (cd "$dir" && setpriv --reuid "$who" --regid "$who" --init-groups \
        env -u INVOCATION_ID HOME="$dir" USER="$who" XDG_RUNTIME_DIR="/run/user/$(id -u "$who")" "$@")
}

lh() {
    as_owner levelhead "$@" >"$dir.out" 2>&1 || { cat "$dir.out" && false; }
}

status() { as_owner levelhead status --json | jq -rc "$1"; }
unit() { as_owner levelhead systemd status --json | jq -rc "$1"; }
is_converged() { [ "$(status '.driver != null and .state == "converged"')" = true ]; }
pid_of() { cat "$dir/$1.pid"; }
events() { xargs <"$dir/events"; }

# A server that stops cleanly only on SIGUSR1. It needs $2 seconds for that once `slow` exists.
server() {
    echo "trap 'test -e slow && sleep $2; echo $1-stopped >> events; exit' USR1; echo \$\$ > $1.pid;" \
        "echo $1-started >> events; while :; do sleep 500 & wait; done"
}

group() {
    cat <<END
[group.$1]
count = 1
boot.workdir = "$dir"
boot.command = ["sh", "-c", "$(server "$1" "$2")"]
boot.stop_signal = "USR1"
boot.stop_target = "main"
boot.stop_grace = "60s"
END
}

container() {
    cat <<END
[group.$1]
count = 1
provider = "docker"
shape.image = "box:1"
boot.command = ["sh", "-c", "cd /events; $(server "$1" "$2")"]
boot.stop_signal = "USR1"
boot.stop_grace = "60s"
END
}

# `db` takes longer than the unit's TimeoutStopSec.
write_file() {
    cat <<END
version = 1
run = "$who"
uuid = "$(cat /proc/sys/kernel/random/uuid)"
$(group db 35)
$(group idle 0)
[group.migrate]
count = 1
kind = "job"
after = { db = "ready" }
boot.workdir = "$dir"
boot.command = ["sh", "-c", "echo >> migrations"]
$(group web 2)
after = { migrate = "completed" }
policy.hooks.pre_stop = { command = ["sh", "-c", "echo pre-stop >> events"] }
policy.hooks.post_stop = { command = ["sh", "-c", "echo post-stop >> events"] }
END
    [ "$mode" = vm ] || return 0
    cat <<END
[provider.docker]
networks = ["none"]
binds = ["$dir/boxes:/events"]
$(container store 0)
$(container front 12)
after = { store = "ready" }
END
}

install_unit() {
    mkdir -p "$dir/boxes"
    write_file >"$dir/cluster.toml"
    chown -R "$who" "$dir"
    check "up" lh up --yes --timeout 10m
    local flags=() name path
    [ "$who" = app ] || flags=(--system)
    path=$(as_owner levelhead systemd install --dry-run --json "${flags[@]}" | jq -r .path)
    name=${path##*/}
    as_owner mkdir -p "$path.d"
    printf '[Service]\nNoNewPrivileges=yes\n' >"$path.d/test.conf"
    check "install" lh systemd install --timeout 10m "${flags[@]}"
    check "install names the nodes in the session" grep -q 'restart db idle web ' "$dir.out"
    [ "$who" = root ] || follow_advice
    check "restart" lh restart db idle web --yes --timeout 10m
    check "no node is left in the session" same '[]' "$(unit .nodes_outside)"
    check "a new node is in the unit" grep -q "$name" "/proc/$(pid_of web)/cgroup"
    check "a drop-in reaches it" grep -q 'NoNewPrivs:.1' "/proc/$(pid_of web)/status"
    : >"$dir/events"
    as_owner systemctl $scope restart "$name"
    as_owner systemctl $scope stop "$name"
    as_owner systemctl $scope start "$name"
    check "nodes outlive the unit" kill -0 "$(pid_of web)" "$(pid_of db)"
    check "and are not restarted" same "" "$(events)"
}

# Runs the commands that `install` has printed for root.
follow_advice() {
    [ "$mode" = container ] || check "install asks for the engine's order" grep -q After=docker "$dir.out"
    check "install asks for a longer timeout" grep -q TimeoutStopSec "$dir.out"
    grep '^  mkdir -p' "$dir.out" | sh -e
    lh systemd install --timeout 10m
    check "the advice works" same 0 "$(grep -c 'run as root' "$dir.out")"
}

check_limits() {
    cat >>"$dir/cluster.toml" <<END
[group.small]
count = 1
shape.memory = "64M"
boot.workdir = "$dir"
boot.command = ["sh", "-c", "echo \$\$ > small.pid; exec sleep 5000"]
END
    check "validate accepts a limit" lh validate
    check "up accepts it" lh up --yes --timeout 10m
    check "it is enforced" same 67108864 \
        "$(cat "/sys/fs/cgroup$(cut -d: -f3 "/proc/$(pid_of small)/cgroup")/memory.max")"
}

# Neither of these may block a shutdown.
restrict() {
    cat >>"$dir/cluster.toml" <<END
[maintenance]
timezone = "UTC"
[[maintenance.window]]
days = "$(LC_ALL=C date -d '3 days' +%a | tr '[:upper:]' '[:lower:]')"
at = "02:00"
length = "1h"
[[guardrail]]
group = "db"
deny = ["stop"]
reason = "it must run"
END
    check "a window and a guardrail apply" lh up --yes --timeout 10m
    check "they refuse a stop" same 71 "$(as_owner levelhead stop db --yes >/dev/null 2>&1; echo $?)"
    check "stop" lh stop idle --yes --timeout 10m --override-maintenance test
    status '[.nodes[] | [.slot, .attempt, .failures, .off]]' >"$dir/before"
    touch "$dir/slow" "$dir/boxes/slow"
    : >"$dir/events"
    : >"$dir/boxes/events"
}

check_cycle() {
    check "the run converges" eventually is_converged
    check "the nodes stopped in order" same \
        "pre-stop web-stopped post-stop db-stopped" "$(events | cut -d' ' -f1-4)"
    check "each started once" same "db-started web-started" "$(events | cut -d' ' -f5- | xargs -n1 | sort | xargs)"
    [ "$mode" = container ] || check "so did the containers" same \
        "front-stopped store-stopped store-started front-started" "$(xargs <"$dir/boxes/events")"
    check "no attempt, failure or stop has changed" same \
        "$(cat "$dir/before")" "$(status '[.nodes[] | [.slot, .attempt, .failures, .off]]')"
    check "the job ran once" same 1 "$(wc -l <"$dir/migrations")"
}

# PostgreSQL and a worker on this machine as an SSH host, with no driver. The worker's last write needs the database.
deploy_over_ssh() {
    who=deploy dir=/srv/deploy
    useradd -md $dir -p '*' deploy
    loginctl enable-linger deploy
    as_owner sh -c 'mkdir -m 700 .ssh && ssh-keygen -qt ed25519 -N "" -f .ssh/id_ed25519 &&
        cp .ssh/id_ed25519.pub .ssh/authorized_keys && ssh-keyscan 127.0.0.1 >.ssh/known_hosts 2>/dev/null'
    cat >$dir/worker.sh <<'END'
trap 'sleep 3; psql "$DB" -c "create table saved ()"; exit 0' TERM
echo started >>worker.starts
while :; do sleep 50 & wait; done
END
    cat >$dir/cluster.toml <<'END'
run = "site"
provider.own = { kind = "ssh", hosts = ["deploy@127.0.0.1"] }
service.db = {}
[group.db]
provider = "own"
boot = { command = "postgres.sh /srv/deploy", env.PORT = "{port}", stop_signal = "INT" }
policy.probes.readiness = { exec = "pg_isready -h 127.0.0.1 -p {port}", interval = "3s" }
[group.worker]
provider = "own"
after.db = "ready"
boot = { command = "sh worker.sh", env.DB = "postgres://postgres@{service:db}", stop_grace = "60s" }
policy.restart.when = "failure"
END
    check "up over SSH" lh up --yes --timeout 10m
}

check_ssh_host() {
    who=deploy dir=/srv/deploy
    check "PostgreSQL got its stop signal" grep -rqs "received fast shutdown request" $dir/.levelhead/runs
    check "it shut down cleanly" grep -q 'state: *shut down$' <(env /usr/lib/postgresql/*/bin/pg_controldata $dir/pgdata)
    check "up after the reboot" lh up --yes --timeout 10m
    check "the stopped worker did not count as completed" same 2 "$(wc -l <$dir/worker.starts)"
    check "its last write arrived" lh exec worker -- sh -c "psql \$DB -c 'table saved'"
}

if [ ! -e $failures ]; then
    : >$failures
    useradd -d /srv/app -G docker app
    loginctl enable-linger app
    systemctl start "user@$(id -u app)"
    if [ "$mode" = vm ]; then
        mkdir -p /tmp/box/bin && cp /bin/busybox /tmp/box/bin/
        for program in sh sleep; do ln -s busybox /tmp/box/bin/$program; done
        tar -cC /tmp/box . | docker import - box:1
    fi
    for owner in app root; do
        select_run $owner
        install_unit
        [ "$mode" = container ] || check_limits
        restrict
    done
    deploy_over_ssh
    echo rebooting
    systemctl reboot
else
    for owner in app root; do
        select_run $owner
        check_cycle
    done
    check_ssh_host
    [ -s $failures ] && journalctl --no-pager -o cat -b -1 -n 60
    [ -s $failures ] || echo "all checks passed"
    systemctl poweroff --force
fi
