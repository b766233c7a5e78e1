# shellcheck shell=bash
# A run whose journal is in etcd, and etcd's data directory. The state directory is that of its last leader.
use etcd.toml cloud.py
start_etcd
etcd=$!
given up --yes
given scale api=3 --yes
given token add ci --read-only
rm -r requests
kill $etcd
wait $etcd || true
# etcd fills its log with 64 MB of zeros.
fallocate --dig-holes /mnt/etcd/member/wal/*.wal
rm -f /mnt/etcd/member/wal/*.tmp
store run etcd
