#!/usr/bin/env bash
# Usage: upgrade.sh OLD NEW
# Starts Redis, nginx and an agent node with the binary OLD, and a service if OLD has those. It checks that commands of
# the binary NEW work with a driver of OLD, that a driver of NEW adopts every process without a restart and keeps the
# data across a crash, and that `down` stops them all. Needs redis-server, nginx and jq.
set -euo pipefail
old=$(realpath "$1")
new=$(realpath "$2")
dir=$(mktemp -d)
cd "$dir"
# A copy tells this run's processes from others of the same binary.
mkdir old
cp "$old" old/levelhead
old=$dir/old/levelhead
export LEVELHEAD_STATE_DIR=$dir/state PATH=$PATH:/usr/sbin
driver=

finish() {
    set +e
    if [ -n "$driver" ]; then kill "$driver" && wait "$driver"; fi
    "$new" down --yes >/dev/null 2>&1
    rm -rf "$dir"
}
trap finish EXIT

# Retries a command for up to 30 seconds.
eventually() {
    local deadline=$((SECONDS + 30))
    until "$@" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || { echo "upgrade: timed out on: $*" >&2; exit 1; }
        sleep 0.2
    done
}
status() { "$new" status --json | jq -e "$@"; }
redis() { redis-cli -p "$(status -r '.nodes[] | select(.slot == "redis-0") | .endpoint | sub(".*:"; "")')" "$@"; }
redis_pid() { redis info server | sed -n 's/^process_id:\([0-9]*\).*/\1/p'; }
has_data() { [ "$(redis get answer)" = 42 ]; }
through_service() { [ "$(redis-cli -p "$service_port" get answer)" = 42 ]; }
# The processes of the binary OLD that belong to this run: shims, proxies and the agent.
old_processes() {
    local process
    for process in /proc/[0-9]*; do
        if [ "$process/exe" -ef "$dir/old/levelhead" ]; then echo "${process#/proc/}"; fi
    done
}
is_gone() { ! grep -qs '^State:.*[RSD] ' "/proc/$1/status"; }

cat >nginx.conf <<CONF
daemon off; worker_processes 2; pid $dir/nginx.pid; error_log stderr;
events {}
CONF
cat >cluster.toml <<TOML
version = 1
run = "upgrade"
uuid = "$(cat /proc/sys/kernel/random/uuid)"
[group.redis]
count = 1
boot.command = ["redis-server", "--bind", "127.0.0.1", "--port", "{port}", "--appendonly", "yes", "--appendfsync", "always"]
[group.nginx]
count = 1
boot.command = ["nginx", "-e", "stderr", "-c", "$dir/nginx.conf"]
[group.agent]
count = 1
boot.command = ["sh", "-c", "echo \$\$ > $dir/agent.pid; exec sleep 600"]
join.mode = "agent"
[group.spare]
count = 1
boot.command = ["sleep", "600"]
TOML
# Services and rolling restarts came with the same release.
is_first_release=true
if "$old" help port >/dev/null 2>&1; then
    is_first_release=false
    echo '[service.redis]' >>cluster.toml
fi

"$old" up --yes
eventually redis set answer 42
eventually test -s nginx.pid
master=$(cat nginx.pid)
eventually pgrep -P "$master"
mapfile -t workers < <(pgrep -P "$master")
before="$(redis_pid) $master $(cat agent.pid)"

"$old" driver 2>old-driver.log &
driver=$!
eventually status ".driver.pid == $driver and .state == \"converged\" and .ready == 4"
"$new" plan --detailed-exitcode
"$new" scale spare=2 --yes
status '.ready == 5' >/dev/null
"$new" scale spare=1 --yes
if $is_first_release; then
    "$new" restart spare --yes
else
    "$new" restart --rolling spare --yes
    status '.nodes[] | select(.slot == "spare-0") | .attempt == 2' >/dev/null
    service_port=$("$new" port redis --json | jq .port)
    eventually through_service
fi
attempts=$(status -c '[.nodes[] | .attempt]')
kill "$driver"
wait "$driver" || true
echo "upgrade: new commands worked with the old driver"

helpers=$(old_processes)
[ -n "$helpers" ]
"$new" plan --detailed-exitcode
"$new" driver 2>driver.log &
driver=$!
eventually status ".driver.pid == $driver and .state == \"converged\" and [.nodes[] | .attempt] == $attempts"
[ "$(redis_pid) $(cat nginx.pid) $(cat agent.pid)" = "$before" ]
[ "$(old_processes)" = "$helpers" ]
$is_first_release || through_service
grep -q 'Ready to accept' <<<"$("$new" logs redis-0)"
echo "upgrade: adopted the nodes and $(wc -l <<<"$helpers") processes of the old binary without a restart"

kill -KILL "$(redis_pid)" "$master"
eventually status '.state == "converged" and ([.nodes[] | select(.slot != "spare-0" and .attempt == 2)] | length == 2)'
eventually has_data
$is_first_release || eventually through_service
for pid in "${workers[@]}"; do eventually is_gone "$pid"; done
echo "upgrade: data survived the first crash, and no worker did"

last=("$(redis_pid)" "$(cat nginx.pid)" "$(cat agent.pid)")
"$new" down --yes
for pid in "${last[@]}"; do is_gone "$pid"; done
for pid in $helpers; do eventually is_gone "$pid"; done
echo "upgrade: down left no process"
