# shellcheck shell=bash
# The releases, snapshots, schedules, outputs and documents that the release stored are used.
# shellcheck source=/dev/null
. /mnt/release/files/app.sh
unpack deploys
reading stored
pin journal verify
pin history
pin events --limit 1000
pin token list
schedules() { levelhead status --json | jq .schedules; }
step schedules schedules

reading live
cp -r ~ /mnt/tmp/home
given up --yes
step "site, with the stored authority" visit /mnt/tmp/home 127.0.0.1
pin history
exits plan --detailed-exitcode
step "the job has not run again" cat results/train-0/model
write_app 3
exits rollback --yes
step "site of the first snapshot" visit /mnt/tmp/home 127.0.0.1
exits run train --yes
step "earlier outputs" cat results/train-0.1/model
step "new outputs" cat results/train-0/model
drive
given start tick --yes
eventually test -e /mnt/tmp/ticked
