# shellcheck shell=bash
# Takes Redis, nginx and a node with an agent, in a file of version 1, to this build. No process restarts for that.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
cat >nginx.conf <<'CONF'
daemon off; worker_processes 2; pid /mnt/run/nginx.pid; error_log stderr;
events {}
CONF
cat >cluster.toml <<'TOML'
version = 1
run = "released"
uuid = "5e0c7a52-91d3-4b68-8f27-3c1a6d9e4b70"

[service.redis]
listen = 6379

[group.redis]
count = 1
boot.command = ["redis-server", "--bind", "127.0.0.1", "--port", "{port}", "--appendonly", "yes", "--appendfsync", "always"]

[group.nginx]
count = 1
boot.command = ["nginx", "-e", "stderr", "-c", "/mnt/run/nginx.conf"]

[group.agent]
count = 1
boot.command = ["sh", "-c", "echo $$ >/mnt/run/agent.pid; exec sleep 3600"]
join.mode = "agent"
TOML
workloads() { pgrep -x redis-server && cat nginx.pid agent.pid; }
has_data() { [ "$(redis-cli get answer)" = 42 ]; }
is_gone() { ! grep -qs '^State:.*[RSD] ' "/proc/$1/status"; }

# The shims, the proxy and the agent.
old_processes() {
    for process in /proc/[0-9]*; do
        if [ "$process/exe" -ef /mnt/driver/levelhead ]; then echo "${process#/proc/}"; fi
    done
}

old given up --yes
eventually redis-cli set answer 42
eventually test -s nginx.pid
master=$(cat nginx.pid)
eventually pgrep -P "$master"
workers=$(pgrep -P "$master")
helpers=$(old_processes)
[ -n "$helpers" ]
before=$(old nodes && workloads)

# The first plan names the probe that a served group now has.
grep -q 'policy.probes.readiness.tcp' <<<"$(levelhead plan)"
given driver -d
until_status '.state == "converged" and .ready == 3'
equal "the nodes after the upgrade" "$before" "$(nodes && workloads)"
equal "the processes of the release" "$helpers" "$(old_processes)"
has_data
grep -q 'Ready to accept' <<<"$(levelhead logs redis-0)"

# The data survives the first crash, and no worker does.
kill -KILL "$(pgrep -x redis-server)" "$master"
until_status '.state == "converged" and ([.nodes[] | select(.attempt == 2)] | length == 2)'
eventually has_data
for pid in $workers; do eventually is_gone "$pid"; done

last=$(workloads)
given down --yes
for pid in $last $helpers; do eventually is_gone "$pid"; done
