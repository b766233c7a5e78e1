# shellcheck shell=bash
# A run whose server is lost is recovered from the copy of its journal that the release left on another host.
# shellcheck source=/dev/null
. /mnt/tests/released/d3b35d42/files/app.sh
unpack site
start_machine 2
ip route add unreachable 192.0.2.11
ip -n host2 route add unreachable 192.0.2.11
sed -i 's/^host = "one"/host = "two"/' cluster.toml
PASSWORD=4242424242 given up -d --yes --detach
releases() { levelhead history --json | jq '.releases[:3] | map({number, at, message, result})'; }
step releases releases
eventually visit /mnt/host2 192.0.2.12
step site visit /mnt/host2 192.0.2.12
