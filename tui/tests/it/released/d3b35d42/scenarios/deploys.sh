# shellcheck shell=bash
# Releases, rollbacks, a schedule, outputs and a domain, with the routes and metrics that came with them.
# shellcheck source=/dev/null
. /mnt/release/files/app.sh
use deploys.toml
write_app 1
change up -m first
drive
converged
step outputs cat results/train-0/model
write_app 2
change up -m second
step site visit ~ 127.0.0.1
pin status
pin history
exits cp web-0:built copied
step copied cat copied
has_access_log() { levelhead logs --access | grep shop.localhost; }
eventually has_access_log
get /v1/status /v1/query/{domains,features,history} '/v1/query/workloads?slots=web-0' '/v1/query/access?since=0&limit=1'
routes() { local_request /v1/openapi.json | jq -r '.body.paths | to_entries[] | "\(.key) \(.value | keys[])"'; }
words routes routes
has_requests() { series | grep '^levelhead_http_requests_total{'; }
eventually has_requests
words metrics series
post /v1/plan '{"release":{"number":1},"edit":{"edit":"rollback","groups":[]}}'
post /v1/plan '{"release":{},"edit":{"edit":"none"}}'
pin rollback --to 9 --yes
change rollback
step site visit ~ 127.0.0.1
pin history
exits run digest --yes
until_status '.schedules[0].idle'
get /v1/query/features
pin logs digest
pin run web -- cat built
words events event_kinds
