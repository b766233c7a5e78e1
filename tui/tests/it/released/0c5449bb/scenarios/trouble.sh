# shellcheck shell=bash
# Holds, failed updates, orphans, a changed backend and a damaged journal.
use cloud.toml cloud.py
sed -i 's/^count = 2/count = 1/' cluster.toml
given up --yes
given journal backup early.db
given scale api=3 --yes
pin journal restore early.db --dry-run
pin journal restore early.db --confirm "$(field .hash)"
pin orphans list
drive
until_status '.orphans | length == 2'
get /v1/orphans
pin status
pin scale api=2 --yes
pin explain api-1
pin orphans adopt api-2 --dry-run
change orphans destroy api-2
converged
stop_driver
given down --yes
rm -r state
use cloud.toml
given up --yes

cat >>cluster.toml <<'TOML'
policy.restart = { attempts = 1, initial = "10ms", jitter = 0 }
policy.update = { on_failure = "hold", progress_deadline = "1h" }
TOML
sed -i 's/\["serve", "{port:http}"\]/["refuse"]/' cluster.toml
pin up --yes
drive
pin status
pin explain api-0
pin plan
pin wait
pin recovery
pin recovery show 2
pin recovery resume 2 --dry-run
pin recovery rollback 2 --dry-run
pin recovery release 2 --dry-run
pin ownership status
pin release api
post /v1/release '{"subject":"api","confirm":null}'
change update api --pause
pin status
pin resume api --dry-run
change rollback api
pin status
stop_driver
given down --yes

use cloud.toml
cat >>cluster.toml <<'TOML'
[group.bad]
provider = "cloud"
boot = { command = ["crash"], settle = "1m" }
policy.restart = { attempts = 1, initial = "10ms", jitter = 0 }
[group.next]
provider = "cloud"
after = { bad = "ready" }
boot.command = ["serve"]
TOML
pin up --yes
pin status --problems
pin explain bad-0
pin explain next-0
pin release bad-0
pin release bad-0 --yes
words events event_kinds

sed -i 's/"cloud.py", "cloud"/"cloud.py", "other"/' cluster.toml
pin plan
pin provider confirm cloud
pin journal repair
echo damaged >state/journal.db
rm -f state/journal.db-*
pin status
pin journal verify
pin journal quarantine
