# shellcheck shell=bash
# Budgets, guardrails, maintenance windows, restart budgets, retention and supply-chain policy.
use cloud.toml cloud.py
cat >>cluster.toml <<'TOML'
ttl = "8h"
priority = 5

[budget]
max_per_hour = 2
max_total = 100

[restart_budget]
attempts = 1
window = "1h"

[retention]
events = { max_age = "90d", max_rows = 10000 }
logs = { max_size = "100M" }

[[guardrail]]
group = "api"
deny = ["stop"]
confirm = "name"
reason = "it holds the accounts"
TOML
change up
pin budget status
drive
converged
pin budget status
get /v1/{cost,limits}
pin scale api=5 --yes
pin stop api --yes
post /v1/plan '{"edit":{"edit":"stop","subjects":["api"]}}'
pin restart api-0 --dry-run
pin restart api-0 --yes
pin restart api-0 --yes --typed api

# The first lost machine uses up the restart budget, so the second one waits.
lose() { rm "$(grep -l "\"slot\": \"$1\"" cloud/*.json)"; }
lose api-0
until_status '.nodes[0].attempt == 2 and .state == "converged"'
lose api-1
until_status '.nodes[1].reason | test("restart budget")'
pin status
pin explain api-1
pin plan
words metrics series
stop_driver

sed -i '/^\[restart_budget/,$d; /^ttl/d; /^priority/d' cluster.toml
given up --yes

# An orphan's price leaves no room for the successor of a lost machine.
jq '.slot = "old-0" | .attempt = "00000000-0000-8000-8000-000000000007" | .lease = {id: "vm-7", price_per_hour: 1}' \
    "$(grep -l '"slot": "api-0"' cloud/*.json)" >orphan.json
mv orphan.json cloud/
drive
until_status '.orphans != []'
lose api-1
until_status '.nodes[1].reason | test("room in the budget")'
pin status
pin explain api-1
rm cloud/orphan.json
until_status '.orphans == [] and .state == "converged"'
stop_driver

sed -i 's/^policy.stable.*/&\nttl = "1s"/' cluster.toml
drive
until_status '.cost.groups[0].expired != null and .nodes == []'
pin status
pin scale api=2 --yes
pin budget clear --dry-run
stop_driver
sed -i '/^ttl/d' cluster.toml
pin up --yes
change budget clear

cat >>cluster.toml <<'TOML'
[maintenance]
timezone = "UTC"
window = [{ at = "00:00", length = "7d", allow = ["restart"] }]
TOML
given up --yes
# `budget clear` has rented a machine, and so has left a driver.
! has_safe_defaults || given driver --stop
drive
pin scale api=1 --dry-run
pin scale api=1 --yes
pin scale api=1 --yes --override-maintenance urgent
if has_safe_defaults; then
    # An update rents a machine, so it waits for `up` and not for a window.
    sed -i 's/^count = 2/count = 0/' cluster.toml
else
    sed -i 's/VERSION = "1"/VERSION = "2"/' cluster.toml
fi
until_status '.maintenance.deferred != null'
pin status
pin maintenance status
pin explain api-0
get /v1/maintenance
words metrics series
pin maintenance cancel
pin maintenance status
words events event_kinds
stop_driver
given down --yes --override-maintenance 'done'

use cloud.toml
printf 'shape.image = "registry.invalid/app:1"\n[supply]\nimages = "digests"\n' >>cluster.toml
pin supply verify
pin up --yes
sed -i "s/app:1/app@sha256:$(printf 'a%.0s' {1..64})/" cluster.toml
pin supply verify
change up
drive
until_status '.supply != null and .state == "converged"'
pin status
pin image list
pin image prune --dry-run
get /v1/{supply,images,images/leases}
