#!/usr/bin/env bash
# Usage: upgrade.sh OLD NEW
# Starts a run in a cluster of its own with the binary OLD of release 0.1.5, under that release's Role and with the driver
# in the cluster. Under constant requests, it checks that the binary NEW adopts every Pod, and can then update them.
# Both binaries must be static.
set -Eeuo pipefail
trap 'echo "$0:$LINENO: failed: $BASH_COMMAND" >&2' ERR
old=$(realpath "$1")
new=$(realpath "$2")
here=$(dirname "$(realpath "$0")")
files=$here/../../tui/tests/it/released/172ac97e/files

say() { echo "upgrade on Kubernetes: $*"; }
fail() { say "$@" >&2 && exit 1; }

if [ "$(id -u)" != 0 ]; then
    say "skipped, because a cluster needs root"
    exit
fi
if ! "$here/cluster.sh" installed; then
    say "skipped, because the cluster's programs are missing; run xtask/kubernetes/cluster.sh install"
    exit
fi
for binary in "$old" "$new"; do
    if [[ $(ldd "$binary" 2>&1) == *'=>'* ]]; then
        fail "$binary is not static, so it cannot run in the driver's Pod; if it is a cached release, delete it to have it built again"
    fi
done

dir=$(mktemp -d)
client=

# The cluster must not inherit the lock that keeps it running.
rig() { "$here/cluster.sh" "$1" "$dir/cluster" "${@:2}" 9>&-; }
kubectl() { rig run kubectl -n shop "$@"; }

# levelhead BINARY ARGUMENT...
levelhead() {
    rig run env -i PATH="$PATH" HOME="$dir/home" USER=ada KUBECONFIG="$dir/cluster/run/shop.kubeconfig" API_TOKEN=4242424242 \
        timeout 600 "$@" </dev/null
}

finish() {
    local code=$?
    set +e
    trap - ERR
    if [ -n "$client" ]; then kill "$client"; fi
    if [ "$code" != 0 ] && [ -e "$dir/cluster/run/ready" ]; then
        kubectl get pods,statefulsets,pdb,endpointslices --show-labels >&2
        levelhead "$new" events >&2
    fi
    rig down
    rm -rf "$dir"
}
trap finish EXIT

# equal WHAT EXPECTED FOUND
equal() { [ "$2" = "$3" ] || fail "$(printf '%s\n  expected %s\n  found    %s' "$@")"; }

# Retries a command for up to three minutes.
eventually() {
    local deadline=$((SECONDS + 180))
    until "$@" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || fail "timed out on: $*"
        sleep 0.5
    done
}

# Provides the storage for one claim.
add_disk() {
    nsenter -t "$cluster" -m mkdir -p "/var/lib/disks/$1"
    kubectl create -f - >/dev/null <<END
apiVersion: v1
kind: PersistentVolume
metadata: {name: $1}
spec:
  capacity: {storage: 5Gi}
  accessModes: [ReadWriteOnce]
  claimRef: {namespace: shop, name: $1}
  local: {path: /var/lib/disks/$1}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
END
}

# The result of a jq filter for each Pod of a node, in the order of the slots.
pods() { kubectl get pods -l levelhead/role=node -o json | jq -r "[.items[] | $1] | join(\" \")"; }
identities() { pods '"\(.metadata.uid)/\(.status.containerStatuses[0].restartCount)"'; }
controllers() { pods '.metadata.ownerReferences[] | select(.controller).kind'; }
has_sets() { [ "$(controllers)" = "StatefulSet StatefulSet StatefulSet" ]; }
has_budget() { [ "$(kubectl get pdb shop-web -o 'jsonpath={.status.currentHealthy}/{.status.disruptionsAllowed}')" = 2/1 ]; }
is_empty() { [ -z "$(kubectl get pods,statefulsets,configmaps,secrets,services,pdb -l levelhead/run -o name)" ]; }
page() { rig run curl -fsS -m 20 "$address"; }
starts() { levelhead "$new" exec db-0 -- cat /data/starts | paste -sd ' '; }
requests() { wc -l <"$dir/responses"; }
has_requests() { [ "$(requests)" -ge "$1" ]; }

driver_binary() {
    local pid
    pid=$(levelhead "$new" status --json | jq -e .driver.pid)
    kubectl exec levelhead-shop-0 -- stat -Lc %s "/proc/$pid/exe"
}

update() {
    sed -i "s/^boot.env.VERSION = .*/boot.env.VERSION = \"$1\"/" cluster.toml
    levelhead "$new" up --yes
}

# verify WHEN VERSION STARTS: checks the site with its secret, the volume, the budget, and all requests so far.
verify() {
    local found
    found=$(page)
    equal "the page $1" "$2 4242424242" "$found"
    equal "the volume $1" "$3" "$(starts)"
    eventually has_budget

    eventually has_requests $(($(requests) + 20))
    equal "the failed requests $1" "" "$(head -n "$(requests)" "$dir/responses" | grep -vn '^200 0 ' || true)"
    say "none of $(requests) requests has failed $1"
}

mkdir "$dir"/{cluster,home,project}
cd "$dir/project"
cp "$files/kubernetes.toml" cluster.toml
exec 9>"$dir/cluster/users"
flock -s 9
cluster=$(rig up)
rig account shop
kubectl apply -f "$files/rbac.yaml" >/dev/null
add_disk levelhead-shop
add_disk data-5b1d0c7e

levelhead "$old" up --yes
address=http://$(kubectl get service shop-web -o 'jsonpath={.spec.clusterIP}')/
eventually page
eventually has_sets
released=$(identities)

# The server closes each connection, so every request passes through the Service.
nsenter -t "$cluster" -n curl -qs --noproxy '*' -m 20 --rate 20/s -o /dev/null \
    -w '%{stderr}%{http_code} %{exitcode} %{errormsg}\n' "$address?[1-1000000]" 2>"$dir/responses" 9>&- &
client=$!

levelhead "$new" up --yes
equal "the size of the driver's binary after the upgrade" "$(stat -c %s "$new")" "$(driver_binary)"
levelhead "$new" plan --detailed-exitcode
verify "after the upgrade" 1 "1"
equal "the Pods after the upgrade" "$released" "$(identities)"

update 2
eventually has_sets
verify "after an update" 2 "1 2"

kill "$client"
client=
levelhead "$new" down --yes
eventually is_empty
say "down left only the claims"
