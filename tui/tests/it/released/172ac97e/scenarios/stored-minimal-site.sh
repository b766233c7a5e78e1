# shellcheck shell=bash
# A server without a safety key comes back with its revisions, releases, variables and restored folder.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
unpack site
# The archive has no binaries.
ln -s /mnt/bin/levelhead /mnt/host1/.levelhead/drivers/released/state/systemd/levelhead
start_machine 1
start_machine 2
reading stored
pin journal verify
step releases releases
before=$(revisions; releases)

reading live
given up -d --yes
equal "the run after the upgrade" "$before" "$(revisions; releases)"
step revisions revisions
says site site

step snapshots snapshots
given volume restore data before-restore-1 --stop --yes
says "the folder that the release has kept" cat "$(volume_folder)/rows"

exits rollback --yes
says "site after a rollback" site
write_app 3
exits up -d --yes
says "site after the next deploy" site
