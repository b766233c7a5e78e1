# shellcheck shell=bash
# A provider's `binary` may be replaced before or after the driver.
# shellcheck source=/dev/null
. /mnt/release/files/app.sh
use site.toml
sed -i -e '/^\[driver\]/,+1d' -e '/^kind = "ssh"/a binary = "/mnt/tmp/for-hosts"' cluster.toml
start_server 1
start_server 2
export PASSWORD=4242424242

ln -s /mnt/bin/levelhead /mnt/tmp/for-hosts
write_app 1
old given up --yes
equal "an old driver with new hosts" 1 "$(visit ~ 192.0.2.12)"

ln -sf /mnt/driver/levelhead /mnt/tmp/for-hosts
write_app 2
given up --yes
equal "a new driver with old hosts" 2 "$(visit ~ 192.0.2.12)"
given down --yes
