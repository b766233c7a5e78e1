# shellcheck shell=bash
# A release that is open at the upgrade ends by its old rule: without `atomic`, only the group that fails goes back.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
cat >cluster.toml <<'TOML'
run = "released"

[group.good]
boot.command = "sleep 3600"
boot.env.VERSION = "1"
policy.update.observation = "0s"

[group.bad]
boot.command = ["sh", "-c", "until [ $VERSION = 2 ] && [ -e /mnt/tmp/fail ]; do sleep 0.2; done; exit 1"]
boot.env.VERSION = "1"
policy.probes.readiness = { exec = ["sh", "-c", "[ $VERSION = 1 ]"], interval = "1s" }
policy.update.observation = "0s"
TOML
old given up -d --yes
sed -i 's/VERSION = "1"/VERSION = "2"/' cluster.toml
old given up --detach --yes

good() { pgrep -fx 'sleep 3600'; }
is_good_updated() { grep -qzx VERSION=2 "/proc/$(good)/environ"; }
eventually is_good_updated
old until_status '.nodes[] | select(.slot == "good-0") | .ready and .attempt == 2'
updated=$(good)
open=$(old releases)

given driver --stop
given driver -d
equal "the releases after the upgrade" "$open" "$(releases)"
touch /mnt/tmp/fail
eventually shows '.releases[2].result == "deployed"' history
until_status 'all(.nodes[]; .ready)'
equal "the node of the group that has succeeded" "$updated" "$(good)"
equal "the groups of the rollback" bad "$(levelhead history --json | jq -r '.releases[2].groups[].group')"
given down --yes
