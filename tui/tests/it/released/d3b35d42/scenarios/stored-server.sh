# shellcheck shell=bash
# A driver's server of the release comes back with its releases, secrets, key and certificates.
# shellcheck source=/dev/null
. /mnt/release/files/app.sh
unpack server
home=/mnt/host1/.levelhead/drivers/released
# The archive has no binaries.
ln -s /mnt/bin/levelhead $home/state/systemd/levelhead
cp -r /mnt/host1 /mnt/tmp/host1
start_server 1
start_server 2
reading stored
pin history

reading live
given up -d --yes
pin history
for host in 1 2; do step "site on host $host" visit /mnt/tmp/host1 192.0.2.1$host; done
step "the key is kept" cmp /mnt/{tmp/,}host1/.ssh/authorized_keys
# shellcheck disable=SC2016 # the node's shell expands it
exits exec web-0 -- sh -c '[ "$PASSWORD" = 4242424242 ]'
write_app 3
exits rollback --yes
step "site of the first snapshot" visit /mnt/tmp/host1 192.0.2.12
exits down --yes
step "the key is removed" grep -c levelhead- /mnt/host2/.ssh/authorized_keys
