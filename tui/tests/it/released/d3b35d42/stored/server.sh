# shellcheck shell=bash
# A checkout, a driver's server and a second host, each with a gateway, as a power cut leaves them.
# shellcheck source=/dev/null
. /mnt/release/files/app.sh
use site.toml
start_server 1
start_server 2
for version in 1 2; do
    write_app $version
    PASSWORD=4242424242 given up -d --yes -m "version $version"
done
cut_power
store --exclude=state/systemd/levelhead run home host1 host2
