# shellcheck shell=bash
# The revision digests of a file with the keys that this release added.
# shellcheck source=/dev/null
. /mnt/tests/released/d3b35d42/files/app.sh
use keys.toml
write_app 1
mkdir samples
echo 42 >samples/first
pin validate
pin file render
pin plan --offline
