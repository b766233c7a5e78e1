# shellcheck shell=bash
# A run with releases whose journal is in etcd, and etcd's data directory.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
use etcd.toml
use_cloud
start_etcd
etcd=$!
for colour in red green; do
    echo "COLOUR=$colour" >.env
    given up --yes -m "$colour"
done
rm -r requests
kill $etcd
wait $etcd || true
# etcd fills its log with 64 MB of zeros.
fallocate --dig-holes /mnt/etcd/member/wal/*.wal
rm -f /mnt/etcd/member/wal/*.tmp
store run etcd
