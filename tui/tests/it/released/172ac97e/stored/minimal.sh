# shellcheck shell=bash
# A run without a safety key, with releases, a restored folder and a backup of its journal, as a power cut leaves it.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
use minimal.toml
use_cloud
echo REGION=north >api.env
make_releases
restore_once "$(volume_folder)/rows"
given journal backup backup.db
rm -r requests
cut_power
store run home
