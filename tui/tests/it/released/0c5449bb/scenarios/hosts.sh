# shellcheck shell=bash
# Placement on SSH hosts, the host commands, and a host that cannot be reached.
use hosts.toml
echo welcome >motd
start_host 1
start_host 2
change up
pin host list
drive
converged
pin status
pin explain web-0
get /v1/hosts
pin volume list
pin scale web=9 --yes
pin host drain one --yes
change host cordon two
change host uncordon two
pin host drain two --dry-run
stop_host 2
until_status '.nodes[1].ready == false'
pin status
pin explain web-0
pin host list
pin top --once
pin plan
change host forget two
given host cordon one --yes
pin scale web=2 --dry-run
pin host list
words events event_kinds
