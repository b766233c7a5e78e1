# shellcheck shell=bash
# A run with two releases, fetched outputs, a token, and schedules that have fired, as a power cut leaves it.
# shellcheck source=/dev/null
. /mnt/release/files/app.sh
use deploys.toml
printf '%s\n' '[group.tick]' 'kind = "job"' 'schedule = "*/5 * * * * *"' 'boot.command = "touch /mnt/tmp/ticked"' >>cluster.toml
write_app 1
given up --yes -m first
write_app 2
given up --yes -m second
given run digest --yes
given token add ci --read-only --allow logs
drive
eventually test -e /mnt/tmp/ticked
given stop tick --yes
stop_driver
cut_power
store run home
