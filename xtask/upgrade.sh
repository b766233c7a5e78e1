#!/usr/bin/env bash
# Usage: upgrade.sh OLD NEW
# Starts Redis, nginx and an agent node with the binary OLD, then checks that the binary NEW adopts them without a
# restart, keeps their data across a crash, and stops every process. Needs redis-server, nginx and jq.
set -euo pipefail
old=$(realpath "$1")
new=$(realpath "$2")
dir=$(mktemp -d)
cd "$dir"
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
TOML

"$old" up --yes
eventually redis set answer 42
eventually test -s nginx.pid
master=$(cat nginx.pid)
eventually pgrep -P "$master"
mapfile -t workers < <(pgrep -P "$master")
before="$(redis_pid) $master $(cat agent.pid)"

"$new" plan --detailed-exitcode
"$new" driver 2>driver.log &
driver=$!
eventually status '.state == "converged" and .ready == 3 and all(.nodes[]; .attempt == 1)'
[ "$(redis_pid) $(cat nginx.pid) $(cat agent.pid)" = "$before" ]
grep -q 'Ready to accept' <<<"$("$new" logs redis-0)"
echo "upgrade: adopted without a restart"

kill -KILL "$(redis_pid)" "$master"
eventually status '.state == "converged" and ([.nodes[] | select(.attempt == 2)] | length == 2)'
eventually has_data
for pid in "${workers[@]}"; do eventually is_gone "$pid"; done
echo "upgrade: data survived the first crash, and no worker did"

last=("$(redis_pid)" "$(cat nginx.pid)" "$(cat agent.pid)")
"$new" down --yes
for pid in "${last[@]}"; do is_gone "$pid"; done
echo "upgrade: down left no process"
