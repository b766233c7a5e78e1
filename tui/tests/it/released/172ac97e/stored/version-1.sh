# shellcheck shell=bash
# A run of file version 1 that was updated and scaled.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
use version-1.toml
use_cloud
given up --yes
sed -i 's/VERSION = "1"/VERSION = "2"/' cluster.toml
given up --yes
sed -i 's/count = 2/count = 3/' cluster.toml
given up --yes
rm -r requests
cut_power
store run
