# shellcheck shell=bash
# A run of file version 1 keeps its nodes, and its job does not run again.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
unpack version-1
reading stored
pin journal verify
pin events --limit 1000
before=$(nodes; machines; revisions; releases)

reading live
exits plan --detailed-exitcode
given up -d --yes
equal "the run after the upgrade" "$before" "$(nodes; machines; revisions; releases)"
step nodes nodes
says "runs of the job" grep -c seeded seeds
exits down --yes
step "machines after down" machines
