# shellcheck shell=bash
# A state directory of the release opens whole, and its nodes are adopted.
unpack state
open_cloud_ports
reading stored
pin journal verify
pin journal verify backup.db
pin status
pin events --limit 1000
pin explain api-0
for pass in 3 12 30; do pin explain api --at $pass; done
pin explain idle-0 --at 20
pin trace 1
pin trace api
pin recovery show 1
pin journal inspect
pin budget status
pin token list
pin volume list
pin logs seed
pin export
pin plan --offline
pin plan --detailed-exitcode
pin journal compact --older-than 36500d --keep 1
tables() { levelhead journal export | jq -r '.table as $table | (.row // .) | keys[] | "\($table) \(.)"'; }
words "exported columns" tables

reading live
drive
converged
pin status
step machines machines
pin port web
step "service accepts" bash -c ': </dev/tcp/127.0.0.1/8080'
stop_driver
answer=state/providers/process/volumes/data/answer
for archive in first ./data.tar; do
    echo 0 >$answer
    pin volume restore data $archive --yes
    step "restored from $archive" cat $answer
done
echo lost >state/journal.db
pin journal restore backup.db
pin journal restore backup.db --confirm "$(field .hash)"
pin up --yes
step machines machines
pin down --yes
step machines machines
