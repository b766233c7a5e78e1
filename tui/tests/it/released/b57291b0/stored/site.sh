# shellcheck shell=bash
# A site with a history of releases, values from `env set` and a probation in progress, as a power cut leaves it.
# shellcheck source=/dev/null
. /mnt/release/files/site.sh
use site.toml
start_machine 1
start_machine 2
make_history
until_status '.update_errors[0].rolls_back_until'
cut_power
store --exclude=state/systemd/levelhead run home host1 host2
