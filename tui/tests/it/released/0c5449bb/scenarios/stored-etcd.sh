# shellcheck shell=bash
# A journal that the release wrote to etcd opens on its last leader's machine and on a new one.
unpack etcd
start_etcd
export LEVELHEAD_STATE_DIR=/mnt/run/fresh
reading stored
pin status
pin events --limit 1000
pin explain api-2 --at 12
pin journal verify
pin token list
pin plan --detailed-exitcode

reading live
make_certificate
token=$(levelhead token add ada 2>/dev/null)
listen drive 7700
converged
LEVELHEAD_STATE_DIR=/mnt/run/state listen launch 7701
until_status '.drivers.standbys | length == 1'
pin status
get /v1/drivers
step machines machines
words metrics series
standby() { request --cacert /mnt/tmp/ca.pem -H "authorization: Bearer $token" "https://127.0.0.1:7701$1"; }
eventually curl -s --cacert /mnt/tmp/ca.pem https://127.0.0.1:7701/
for route in /v1/{health,ready,drivers,snapshot}; do step "standby $route" standby "$route"; done
pin scale api=1 --yes --state-dir /mnt/run/state
stop_driver
stop_driver
pin journal resync
pin journal move --to sqlite
sed -i 's|^lease = .*|&\nprefix = "/moved"|' cluster.toml
pin journal move --to etcd
pin up --yes
step machines machines
