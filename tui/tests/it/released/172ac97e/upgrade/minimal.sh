# shellcheck shell=bash
# Takes a live run without a safety key to this build. No node restarts, and its tokens and releases stay valid.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
use minimal.toml
use_cloud
echo REGION=north >api.env
old make_releases -d
token=$(old levelhead token add ci 2>/dev/null)
known() { nodes && machines && revisions && releases && servers && pgrep -fx 'sleep 3600'; }
before=$(old known)

given driver --stop
given driver -d
converged
equal "the driver after the upgrade" "$(levelhead version)" "$(driver_version)"
equal "the run under the new driver" "$before" "$(known)"
given up --yes
equal "the run after the first up" "$before" "$(known)"
equal "the site" "2 API_TOKEN=4242424242 COLOUR=green SLACK_HOOK=4242424241" "$(serving)"

given rollback --to 1 --yes
equal "the first release" "1 API_TOKEN=4242424242 COLOUR=red SLACK_HOOK=4242424241" "$(serving)"
write_app 3
given up --yes
equal "the next release" "3 API_TOKEN=4242424242 COLOUR=green SLACK_HOOK=4242424241" "$(serving)"

given driver --stop
make_certificate
levelhead driver --listen 127.0.0.1:7700 --tls-cert /mnt/tmp/chain.pem --tls-key /mnt/tmp/key.pem 2>/mnt/tmp/driver.log &
eventually curl -fs --cacert /mnt/tmp/ca.pem https://127.0.0.1:7700/v1/snapshot -H "authorization: Bearer $token"
given down --yes
