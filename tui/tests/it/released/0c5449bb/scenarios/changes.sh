# shellcheck shell=bash
# Each kind of change through a running driver: its plan and hash, its result, and the status after it.
use cloud.toml cloud.py
echo 'policy.hooks.pre_stop.command = ["drain", "{slot}"]' >>cluster.toml
pin plan --offline
pin plan --detailed-exitcode
pin up
change up
pin status
drive
converged
pin status
pin plan --detailed-exitcode
pin explain api-0
pin explain api --short
pin logs api-0
pin wait
pin wait --for generation=9 --timeout 100ms
change scale api=3
pin export
pin status api-2
change stop api-2
pin status --problems
pin explain api-2
change start api-2
change restart api-0
change scale api=1
change restart --rolling api
sed -i 's/VERSION = "1"/VERSION = "2"/; s/^count = 2/count = 1/' cluster.toml
! has_safe_defaults || given up --yes
until_status '.groups[0].update == null and .nodes[0].attempt == 3 and .state == "converged"'
change migrate api --to spare
pin status
pin export --write
for call in create-lease start-bootstrap complete-bootstrap run-hook cancel-bootstrap destroy-lease logs; do
    step "request $call" cat "requests/$call.api-0"
done
step "request list-owned" cat requests/list-owned.run

pin scale api=2 --dry-run
stale=$(field .hash)
pin scale api=0 --yes
pin scale api=2 --confirm "$stale"
for refused in 'scale wub=1' 'stop wub' 'run api' 'rollback api' 'resume api' 'release api-0' 'explain wub' \
    'explain api-0 --at 99999' 'migrate api --to nowhere' 'port wub' 'trace 99' 'recovery show 99' \
    'host cordon wub' 'volume delete wub' 'orphans destroy wub' 'budget clear' 'maintenance cancel' \
    'offers api' 'driver' 'exec api-0 -- true'; do
    read -ra line <<<"$refused"
    pin "${line[@]}"
done
change rm api
words events event_kinds
stop_driver
pin wait
pin up --detach --yes
step "save a plan" sh -c 'levelhead plan --json >plan.json'
pin apply --plan plan.json
change down
pin status
