# shellcheck shell=bash
# A finished and an open move, a reported problem, and an open backup that stops its node, as a power cut leaves them.
# shellcheck source=/dev/null
. /mnt/tests/released/d3b35d42/files/app.sh
use volumes.toml
start_host 1
start_host 2
echo 42 >/mnt/tmp/rows
given up --yes
given volume move moved two --yes
sed -i '/^\[volume.moved\]/{n;s/one/two/}' cluster.toml

# It fires once a year.
soon=$(date -d '20 seconds' '+%-S %-M %-H %-d %-m *')
cat >>cluster.toml <<TOML
[volume.failing.backup]
schedule = "$soon"
to = "backups"
after = "false"
[volume.saving.backup]
schedule = "$soon"
to = "backups"
stop = true
keep = 2
TOML
touch /mnt/tmp/hold
given up -d --yes
eventually grep backup-failed /mnt/tmp/notified
until_status '.schedules[] | select(.backup == "saving") | .stopped == ["saving-0"]'
given volume move moving two --yes --detach
until_status '.nodes[] | select(.slot == "moving-0") | .pending'
cut_power
store run home host1 host2
