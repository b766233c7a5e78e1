# shellcheck shell=bash
# A site without a safety key, with releases, a value from `env set` and a restored folder, as a power cut leaves it.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
use site.toml
start_machine 1
start_machine 2
make_releases -d
given env set SLACK_HOOK=4242424243 --yes
restore_once "$(volume_folder)/rows"
cut_power
store --exclude=state/systemd/levelhead run home host1 host2
