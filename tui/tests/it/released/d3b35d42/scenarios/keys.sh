# shellcheck shell=bash
# The revision digests of a file with the keys that this release added, and the names in its schema.
# shellcheck source=/dev/null
. /mnt/release/files/app.sh
use keys.toml
write_app 1
ln -s version app/link
chmod +x app/serve.py
pin validate
pin file render
pin plan --offline
keys() { levelhead file schema | jq -r '.. | .properties? | objects | keys[]'; }
words "keys of the schema" keys
exits serve-driver --help
exits run -i --help
