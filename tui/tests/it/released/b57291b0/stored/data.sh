# shellcheck shell=bash
# Ended data tasks, an open restore, an open backup and an expelled host, as a power cut leaves them.
# shellcheck source=/dev/null
. /mnt/tests/released/d3b35d42/files/app.sh
use data.toml
start_host 1
start_host 2
echo 42 >/mnt/tmp/rows
given up -d --yes

given volume backup saving
given volume backup saving
given volume snapshot restoring good --stop
echo damaged | tee /mnt/host1/.levelhead/runs/*/own-one-*/process/volumes/restoring/rows

stop_host 2
eventually levelhead host forget two --yes --detach

touch /mnt/tmp/hold
levelhead volume restore restoring good --stop --yes >/dev/null 2>&1 &
levelhead volume backup saving saved.tar --stop >/dev/null 2>&1 &
until_status '[.nodes[] | select(.slot != "lost-0" and .pending)] | length == 2'
cut_power
store run home host1 host2
