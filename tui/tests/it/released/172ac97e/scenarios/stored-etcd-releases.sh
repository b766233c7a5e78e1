# shellcheck shell=bash
# A journal that the release wrote to etcd gives a new machine its nodes and its releases.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
unpack etcd
start_etcd
export LEVELHEAD_STATE_DIR=/mnt/run/fresh
reading stored
pin events --limit 1000
step releases releases
before=$(nodes; machines; revisions; releases)

reading live
exits plan --detailed-exitcode
drive
converged
equal "the run after the upgrade" "$before" "$(nodes; machines; revisions; releases)"
step nodes nodes

exits rollback --yes
step "revisions after a rollback" revisions
says "their variable" jq -r .spec.boot.env.COLOUR requests/start-bootstrap.api-0
