# shellcheck shell=bash
# A run that was scaled, updated and partly stopped, with a volume, a snapshot, a service and backups.
use shop.toml cloud.py
given up --yes
given scale api=3 --yes
sed -i 's/VERSION = "1"/VERSION = "2"/' cluster.toml
given up --yes
given stop idle --yes
given volume snapshot data first
given volume backup data data.tar
given journal backup backup.db
given token add ci --read-only
rm -r requests
store run
