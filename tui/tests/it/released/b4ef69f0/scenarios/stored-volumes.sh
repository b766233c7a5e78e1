# shellcheck shell=bash
# The move and the backup that the release left open are finished. Its firings, problems and old copies are known.
unpack volumes
start_host 1
start_host 2
part() { levelhead status --json | jq "$1"; }
reading stored
pin journal verify
step "firings and stopped nodes" part '[.schedules[] | {backup, runs, stopped}]'
step problems part '[.problems[] | select(.kind == "backup-failed")]'

reading live
drive
until_status '.state == "converged" and .ready == 3 and all(.schedules[]; .idle)'
step locations part .locations
step "the open backup" part '.schedules[] | select(.backup == "saving") | .runs[-1] | {number, outcome}'
archives=(backups/released-saving-*.tar)
step "its archive" tar -xOf "${archives[0]}" data/rows
step "the moved data" cat /mnt/host2/.levelhead/runs/*/own-two-*/process/volumes/{moved,moving}/rows
step volumes part '[.resources[] | {id, status}]'

# The driver knows that the problem was reported, so it reports only its end.
sed -i -e '/^\[volume.failing.backup\]/,+3d' -e '/^\[volume.moving\]/{n;s/one/two/}' cluster.toml
eventually grep resolved /mnt/tmp/notified
step notifications jq -s '[.[].events[] | select(.subject | test("failing")) | .event]' /mnt/tmp/notified
