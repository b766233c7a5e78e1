# shellcheck shell=bash
# The directories that the release left on two SSH hosts are recognised, with their leases, logs, files and volume.
unpack hosts
start_host 1
start_host 2
reading stored
pin status
pin host list
pin plan --detailed-exitcode
pin volume list
pin logs db
reading live
echo 43 >"$(find /mnt/host1 -name answer)"
pin start --all --yes
pin status
pin exec db -- find /mnt/host1 -name answer -exec cat {} +
pin down --yes
pin host list
