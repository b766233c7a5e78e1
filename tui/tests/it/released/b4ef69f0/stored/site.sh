# shellcheck shell=bash
# A site with an install, standing orders, a copy of its journal, and a failed release that brought another secret.
# shellcheck source=/dev/null
. /mnt/tests/released/d3b35d42/files/app.sh
use site.toml
start_machine 1
start_machine 2
for version in 1 2; do
    write_app $version
    PASSWORD=424242424$version given up -d --yes -m "version $version"
done
rm app/version
PASSWORD=4242424243 exits up -d --yes -m "its setup fails"
write_app 2
eventually grep -q "cannot stat" /mnt/host2/.levelhead/runs/*/journal-copy/journal.db
cut_power
store --exclude=state/systemd/levelhead run home host1 host2
