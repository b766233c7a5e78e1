# shellcheck shell=bash
# Takes a live site with a history, values from `env set` and a probation to this build. No node restarts for that.
# shellcheck source=/dev/null
. /mnt/release/files/site.sh
use site.toml
start_machine 1
start_machine 2
old make_history
until_status '.update_errors[0].rolls_back_until'

driver() { levelhead status --json | jq .driver.pid; }
known() {
    levelhead history --json | jq -c '.releases | map({number, at, kind, result, to: [.groups[].to]})'
    levelhead env list --json | jq -c '.variables | map({name, file, secret, value})'
    probation
    servers
}
before=$(old known)
equal "the run, as this build reads it from the old driver" "$before" "$(known)"

given up -d --yes
equal "the driver after the upgrade" "$(levelhead version)" "$("/proc/$(driver)/exe" version)"
equal "the run after the upgrade" "$before" "$(known)"
equal "the run, as the old binary reads it from the new driver" "$before" "$(old known)"
equal "the site after the upgrade" "4 API_TOKEN=4242424242 COLOUR=green SIZE=2" "$(serving)"

given rollback --yes
equal "the release before" "3 API_TOKEN=4242424242 COLOUR=green SIZE=2" "$(serving)"
given rollback --to 1 --yes
equal "the first release, with the later changes of env" "1 API_TOKEN=4242424242 COLOUR=green SIZE=1" "$(serving)"

given env set COLOUR=blue --yes
write_app 5
given up -d --yes
equal "the next release" "5 API_TOKEN=4242424242 COLOUR=blue SIZE=2" "$(serving)"
given down --yes
