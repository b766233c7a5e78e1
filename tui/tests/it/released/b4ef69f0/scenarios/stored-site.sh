# shellcheck shell=bash
# A server of the release comes back with the results of its releases, their sets of secrets and their install.
# shellcheck source=/dev/null
. /mnt/tests/released/d3b35d42/files/app.sh
unpack site
# The archive has no binaries.
ln -s /mnt/bin/levelhead /mnt/host1/.levelhead/drivers/released/state/systemd/levelhead
start_machine 1
start_machine 2
reading stored
pin history

reading live
write_app 3
# shellcheck disable=SC2046
given up -d --yes $(on_unpacked_release)
step site visit /mnt/host1 192.0.2.12
secret() { grep -zhoP '^PASSWORD=\K.*' "/proc/$(pgrep -nf '^/mnt/bin/python3 -S serve.py')/environ" | tr -d '\0'; }
step "the secret" secret
step "the install has not run again" test ! -e /mnt/tmp/installs
