# shellcheck shell=bash
# Every route of the control API, its errors, and the network listener.
use shop.toml cloud.py
open_cloud_ports
given up --yes
make_certificate
pin token add ci --read-only
token=$(field .token)
pin token grant ci --allow logs
pin token list
listen drive 7700
converged
get /v1/{health,ready,snapshot,drivers,pulls,resources,hosts,images,images/leases,orphans,usage,maintenance} \
    /v1/{supply,support,limits,cost,trace/export,endpoints} '/v1/endpoints?format=prometheus&group=api' \
    '/v1/events?limit=2' '/v1/events?after=end' '/v1/explain?subject=api-0' '/v1/explain?subject=seed' \
    '/v1/explain/past?subject=api-0&time=9999999999999' '/v1/logs?subjects=seed&tail=1' /metrics
words metrics series
first_line() { head -n 1 < <(curl -sN --unix-socket state/control.sock "http://x$1"); }
step "GET /v1/watch" first_line /v1/watch
step "GET /v1/watch?cursor=1-1.1" first_line '/v1/watch?cursor=1-1.1'

for edit in '"none"' '"down"' '"stop","subjects":["idle"]' '"restart","subjects":["--rolling","idle"]' \
    '"run","groups":["seed"]' '"remove","groups":["idle"]' '"pause","groups":["api"]' '"counts","counts":{"wub":1}' \
    '"recover","operation":99,"verb":"resume"' '"unknown"'; do
    post /v1/plan "{\"edit\":{\"edit\":$edit}}"
done
post /v1/plan '{"delete_volumes":"all","edit":{"edit":"down"}}'
post /v1/plan '{"delete_volumes":{"named":["data"]},"edit":{"edit":"none"}}'
post /v1/plan '{"fleet":{"edit":"cancel-deferred"},"edit":{"edit":"none"}}'
post /v1/plan '{"fleet":{"edit":"clear-expiry","groups":[],"reset":true},"edit":{"edit":"none"}}'
post /v1/plan '{"fleet":{"edit":"hosts","action":"drain","hosts":["wub"],"abandon_data":false},"edit":{"edit":"none"}}'
post /v1/plan '{"surplus":1,"edit":{"edit":"none"}}'
edit='"edit":{"edit":"counts","counts":{"api":3}}'
post /v1/plan "{$edit}"
hash=$(field .body.hash)
apply() { post /v1/apply "{$edit,\"source\":{\"face\":\"cli\",\"who\":\"bob\"},\"hash\":\"$1\"}"; }
apply "$(printf '0%.0s' {1..64})"
curl -sN --unix-socket state/control.sock http://x/v1/watch >watch &
eventually test -s watch
apply "$hash"
until_status '.ready == 5 and .state == "converged"'
apply "$hash"
eventually grep -q '"generation":2.*"state":"converged"' watch
# The providers change only with the next listing.
eventually grep -q '"delta":.*"providers"' watch
words "fields of a delta" jq -r 'select(.type == "delta") | keys[], (.delta | keys[])' watch
get '/v1/operations?limit=1' /v1/operations/4 '/v1/trace?operation=4'
post /v1/release '{"subject":"api-0","confirm":null}'
post /v1/images/prune '{"hash":"'"$(printf '0%.0s' {1..64})"'","who":"bob"}'
post /v1/exec '{"subject":"idle","who":"bob"}'
post /v1/apply 'not JSON'
post /v1/health '{}'
get /v1/nothing /v1/plan /v1/explain '/v1/explain?subject=wub' /v1/operations/99 '/v1/events?limit=0' \
    '/v1/events?after=junk' '/v1/output?slot=idle-0' '/v1/logs?subjects=wub' '/v1/trace?operation=99'

remote() { request --cacert /mnt/tmp/ca.pem "https://127.0.0.1:7700$1" "${@:2}"; }
step "no token" remote /v1/health
step "read-only token" remote /v1/health -H "authorization: Bearer $token"
step "change with a read-only token" remote /v1/release -H "authorization: Bearer $token" \
    -H 'content-type: application/json' -d '{"subject":"api-0","confirm":"0"}'
attached=(--attach https://127.0.0.1:7700 --ca /mnt/tmp/ca.pem)
export LEVELHEAD_TOKEN=$token
pin status "${attached[@]}"
pin scale api=1 --yes "${attached[@]}"
pin exec idle "${attached[@]}" -- true
pin token revoke ci
pin status "${attached[@]}"
