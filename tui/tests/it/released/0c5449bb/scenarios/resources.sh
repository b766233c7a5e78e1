# shellcheck shell=bash
# Volumes, services, jobs and the commands that reach into a process.
use shop.toml cloud.py
open_cloud_ports
change up
drive
converged
pin status
pin port web
pin explain volume.data
pin explain service.web
pin top --once
pin logs seed
pin exec idle -- sh -c 'exit 7'
pin exec idle --all -- echo '"hello"'
pin volume list
pin volume snapshot data first
pin volume snapshot data first
pin volume backup data data.tar
pin volume restore data first
pin volume restore data first --yes
pin volume delete data --dry-run
change run seed
pin doctor
pin support preview
pin support create bundle.tar.gz
get /v1/support
pin support delete bundle.tar.gz
pin ownership status
pin recovery
pin journal backup backup.db
pin systemd install --dry-run
stop_driver
pin explain volume.data
pin port web
pin top --once

sed -i '/^\[volume.data/d; /^\[service.web/,/^listen/d; /^\[group.seed/,$d' cluster.toml
change up
pin volume list
pin status
change volume prune
pin volume list
use shop.toml
given up --yes
change down --volumes
