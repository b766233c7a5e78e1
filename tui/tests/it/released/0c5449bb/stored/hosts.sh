# shellcheck shell=bash
# A run on two SSH hosts, one of them cordoned, and the hosts' directories.
use hosts.toml
echo welcome >motd
start_host 1
start_host 2
given up --yes
given host cordon two --yes
given stop --all --yes
store run host1 host2
