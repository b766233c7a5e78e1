# shellcheck shell=bash
# A run without a safety key keeps its nodes and revisions. Its releases and its restored folder can be returned to.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
unpack minimal
reading stored
pin journal verify
pin events --limit 1000
step releases releases
step snapshots snapshots
before=$(nodes api; machines; revisions)

reading live
given up -d --yes
equal "the nodes after the upgrade" "$before" "$(nodes api; machines; revisions)"
step "nodes after the upgrade" nodes api
step "releases after the upgrade" releases
exits plan --detailed-exitcode
says site serving

given volume restore data before-restore-1 --stop --yes
says "the folder that the release has kept" cat "$(volume_folder)/rows"
given volume restore data good --stop --yes
says "the snapshot of the release" cat "$(volume_folder)/rows"

exits rollback --yes
says "site after a rollback" serving
exits rollback --to 1 --yes
says "site after a rollback to the first release" serving
exits down --yes
step "machines after down" machines
