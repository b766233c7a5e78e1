# shellcheck shell=bash
# A server of the release comes back with its releases, its variables and its probation, and can roll back to them.
# shellcheck source=/dev/null
. /mnt/release/files/site.sh
unpack site
# The archive has no binaries.
ln -s /mnt/bin/levelhead /mnt/host1/.levelhead/drivers/released/state/systemd/levelhead
start_machine 1
start_machine 2
reading stored
pin history
pin env list
step probation probation

reading live
given up -d --yes
results() { levelhead history --json | jq '.releases | map({number, result})'; }
step "releases after the upgrade" results
step "probation after the upgrade" probation
says site serving
given env export /mnt/tmp/exported.env
words "exported variables" grep = /mnt/tmp/exported.env

exits rollback --yes
says "site after a rollback" serving
exits rollback --to 1 --yes
says "site after a rollback to the first release" serving

# `.env` still has the values that `env set` has replaced.
write_app 5
# shellcheck disable=SC2046
step "up -d --yes" quietly levelhead up -d --yes $(on_unpacked_release)
says "site after the next deploy" serving
