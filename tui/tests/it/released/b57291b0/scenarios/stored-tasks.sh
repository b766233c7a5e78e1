# shellcheck shell=bash
# The restore and the backup that the release left open are finished. Its archives and its expelled host are known.
unpack data
start_host 1
part() { levelhead status --json | jq "$1"; }
reading stored
pin journal verify
step "hosts and firings" part '{hosts, runs: [.schedules[].runs]}'

reading live
drive
rows=(/mnt/host1/.levelhead/runs/*/own-one-*/process/volumes/restoring/rows)
eventually grep -q 42 "${rows[0]}"
eventually test -e saved.tar
until_status '[.nodes[] | select(.slot != "lost-0" and .ready)] | length == 2'
step "the restored data" cat "${rows[0]}"
step "the open backup" tar -xOf saved.tar data/rows
step volumes part '[.resources[] | {id, status}]'

archives=(backups/*.tar)
# It is refused until the open backup has ended.
eventually levelhead volume backup saving
step "keep deletes the first archive" test ! -e "${archives[0]}"
step "and not the second" test -e "${archives[1]}"

start_host 2
until_status 'any(.problems[]; .kind == "host-returned")'
step "the expelled host is told" jq '.hosts | map({host, given_up, is_forgotten, volumes})' /mnt/host2/.levelhead/runs/*/expelled.json
