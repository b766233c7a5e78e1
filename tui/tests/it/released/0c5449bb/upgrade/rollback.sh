# shellcheck shell=bash
# A driver that keeps no releases refuses `rollback`, and the error says how to go on.
use shop.toml cloud.py
old given up --yes
drive
converged
for arguments in '' api '--to 1'; do
    # shellcheck disable=SC2086 # none or several words
    message=$(levelhead rollback $arguments --yes --json 2>&1 | jq -r .error.message) || true
    equal "rollback $arguments" "the running driver is older than 0.1.2, and cannot roll back a finished update" "${message%%;*}"
done
equal "warnings of status" 1 "$(levelhead status 2>&1 | grep -c 'the driver is older than this command')"
