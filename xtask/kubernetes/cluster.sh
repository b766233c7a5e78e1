#!/usr/bin/env bash
# A one-node Kubernetes cluster for tests and benchmarks. It runs in its own network, mount and
# process namespaces, so it reaches nothing outside, and ending its first process ends all of it.
#
#   cluster.sh install             downloads the programs; `installed` checks for them
#   cluster.sh up DIR              starts a cluster unless DIR has one, and prints its pid
#   cluster.sh account DIR NAME    creates a namespace with the shipped role, and DIR/run/NAME.kubeconfig
#   cluster.sh run DIR COMMAND...  runs a command on the cluster's network, as its administrator
#   cluster.sh signal DIR PROGRAM SIGNAL
#   cluster.sh add-node DIR        adds a second node, n2; `remove-node` ends it and its Pods
#   cluster.sh down DIR
#
# Hold a shared flock on DIR/users while you use the cluster: it stops 5 s after its last user.
# Its one image is localhost/bb:1, which has busybox. Both nodes see /var/lib/disks, for volumes that move with a Pod.
set -euo pipefail
self=$(realpath "$0")
tools=${LEVELHEAD_KUBERNETES_TOOLS:-/var/tmp/levelhead-kubernetes}
export PATH=$tools/k8s/bin:$tools/x/usr/bin:$PATH:/usr/sbin

install() {
    mkdir -p "$tools"
    cd "$tools"
    exec 8>lock
    flock 8
    [ -x k8s/bin/kubelet ] || micromamba create -q -y -p "$tools/k8s" -c conda-forge \
        kubernetes-server=1.34 kubernetes-node=1.34 kubernetes-client=1.34
    if [ ! -x x/usr/lib/cni/bridge ]; then
        # Unpacked instead of installed, so that no service starts.
        apt-get update -qq
        apt-get download -qq etcd-server containernetworking-plugins
        for package in etcd-server_*.deb containernetworking-plugins_*.deb; do dpkg -x "$package" x; done
    fi
}

# Waits for an installation that is in progress.
installed() {
    [ -d "$tools" ] && flock "$tools/lock" true && [ -x "$tools/k8s/bin/kubelet" ] && [ -x "$tools/x/usr/lib/cni/bridge" ] && [ -x /bin/busybox ] &&
        type containerd ctr runc ip iptables curl openssl >/dev/null
}

await() {
    for _ in $(seq 600); do
        if "$@" >/dev/null 2>&1; then return; fi
        sleep 0.4
    done
    echo "timed out waiting for: $*" >&2
    exit 1
}

credentials() {
    cat <<END
apiVersion: v1
kind: Config
current-context: test
clusters: [{name: test, cluster: {server: "https://10.78.0.1:6443", certificate-authority: $dir/run/certs/apiserver.crt}}]
contexts: [{name: test, context: {cluster: test, user: test, namespace: $2}}]
users: [{name: test, user: {token: $1}}]
END
}

image() {
    mkdir -p image/root/{bin,tmp,etc}
    cp /bin/busybox image/root/bin/
    chmod 1777 image/root/tmp
    chroot image/root /bin/busybox --install /bin
    tar -C image/root -cf image/layer.tar .
    cat >image/config.json <<END
{"architecture": "$(dpkg --print-architecture)", "os": "linux",
 "config": {"Env": ["PATH=/bin"], "Cmd": ["sleep", "2147483647"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum image/layer.tar | cut -d' ' -f1)"]}}
END
    echo '[{"Config": "config.json", "Layers": ["layer.tar"], "RepoTags": ["localhost/bb:1", "localhost/pause:1"]}]' >image/manifest.json
    tar -C image -cf bb.tar manifest.json config.json layer.tar
}

prepare() {
    local token
    token=$(openssl rand -hex 16)
    openssl genrsa -out sa.key 2048 2>/dev/null
    echo "$token,admin,1,system:masters" >tokens.csv
    credentials "$token" default >kubeconfig
    image
}

# configure_node ADDRESS POD_SUBNET: writes a node's files to the current directory.
configure_node() {
    mkdir cni
    cat >cni/10.conflist <<END
{"cniVersion": "1.0.0", "name": "test", "plugins": [{"type": "bridge", "bridge": "cni0",
 "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "$2"}}]}
END
    cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "$tools/x/usr/lib/cni"
conf_dir = "$PWD/cni"
END
    # The kubelet asks for no authentication, which is safe only in a closed network namespace.
    cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: $1
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
failCgroupV1: false
makeIPTablesUtilChains: false
maxPods: 240
oomScoreAdj: 0
resolvConf: ""
volumePluginDir: /var/lib/flex
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 10Mi}
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
END
}

isolate() {
    [ $$ = 1 ] || { echo "this mounts over system folders, and must be started by 'up'" >&2; exit 1; }
    mount --make-rshared /
    for folder in /run /var/lib /var/log; do mount -t tmpfs none "$folder"; done
    # The kubelet would set these for the whole machine, so it is shown files with the values it wants.
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        file=/run/$(basename "${setting%=*}")
        echo "${setting#*=}" >"$file"
        mount --bind "$file" "/proc/sys/${setting%=*}"
    done
    ip link set lo up
}

# Runs a program in the background, and again whenever it exits.
keep() {
    while :; do
        "$@" >>"$1.log" 2>&1 &
        echo $! >"$1.pid"
        wait $! || sleep 1
    done &
}

# start_node NAME ADDRESS
start_node() {
    keep kubelet --config=kubelet.yaml --kubeconfig="$KUBECONFIG" --hostname-override="$1" --node-ip="$2"
    # With these conntrack options, it leaves the machine's settings alone.
    keep kube-proxy --kubeconfig="$KUBECONFIG" --hostname-override="$1" --masquerade-all --oom-score-adj=0 \
        --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0
    await kubectl wait --for=create "node/$1" serviceaccount/default
    await kubectl wait --for=condition=Ready "node/$1"
}

serve() {
    isolate
    ip link add n0 type veth peer name n1
    ip addr add 10.78.0.1/24 dev n0
    ip link set n0 up
    ip link set n1 up
    ip route add 10.96.0.0/24 dev n0
    cd "$dir/run"
    prepare
    configure_node 10.78.0.1 10.79.0.0/24
    keep etcd --data-dir /var/lib/etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
    keep kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=10.78.0.1 --advertise-address=10.78.0.1 \
        --secure-port=6443 --cert-dir=certs --token-auth-file=tokens.csv --authorization-mode=RBAC \
        --service-account-issuer=https://localhost --service-account-key-file=sa.key --service-account-signing-key-file=sa.key \
        --service-cluster-ip-range=10.96.0.0/24 --kubelet-preferred-address-types=InternalIP
    keep containerd -c containerd.toml
    await ctr -n k8s.io images import bb.tar
    await curl -fs --cacert certs/apiserver.crt https://10.78.0.1:6443/readyz
    keep kube-controller-manager --kubeconfig=kubeconfig --leader-elect=false --secure-port=0 \
        --service-account-private-key-file=sa.key --root-ca-file=certs/apiserver.crt --flex-volume-plugin-dir=/var/lib/flex
    keep kube-scheduler --kubeconfig=kubeconfig --leader-elect=false --secure-port=0
    start_node n1 10.78.0.1
    touch ready
    local idle=0
    while :; do
        sleep 1
        if flock -n ../users true; then idle=$((idle + 1)); else idle=0; fi
        # Under the lock of `up`, so that no one is given a cluster that is about to stop.
        if [ "$idle" -ge 5 ] && flock -n ../start flock -n ../users rm ready; then return; fi
    done
}

# The cluster's first process holds a lock on `alive`.
is_alive() { ! flock -n "$dir/alive" true; }

up() {
    exec 8>"$dir/start"
    flock 8
    if ! { is_alive && [ -e "$dir/run/ready" ]; }; then
        down
        rm -rf "$dir/run"
        mkdir -m 700 "$dir/run"
        exec 7>"$dir/alive"
        flock 7
        setsid unshare --net --mount --uts --pid --fork --kill-child --mount-proc \
            "$self" serve "$dir" >"$dir/run/log" 2>&1 </dev/null 8>&- &
        echo $! >"$dir/pid"
        exec 7>&-
        until [ -e "$dir/run/ready" ]; do
            is_alive || { cat "$dir/run/log" >&2; exit 1; }
            sleep 0.2
        done
    fi
    cat "$dir/pid"
}

down() {
    if is_alive; then kill -KILL "$(cat "$dir/pid")" || true; fi
    flock "$dir/alive" true
}

run() { nsenter -t "$(cat "$dir/pid")" -n "$@"; }

# Runs a command in the network, mount and process namespaces of the cluster.
enter() {
    local pid
    pid=$(cat "$dir/pid")
    nsenter -t "$pid" -n -m --pid="/proc/$pid/ns/pid_for_children" "$@"
}

# Runs a command on the network of the first node, which the second has as its file descriptor 6.
on_first_node() { nsenter --net=/proc/self/fd/6 "$@"; }

# The first process of the second node, whose namespaces are inside the cluster's.
serve_node() {
    # The working directory keeps the first node's disks within reach after `isolate` has covered them.
    cd /var/lib/disks
    isolate
    mkdir /var/lib/disks
    mount --no-canonicalize --bind . /var/lib/disks

    ip link add eth0 type veth peer name n2 netns /proc/self/fd/6
    ip addr add 10.78.1.2/24 dev eth0
    ip link set eth0 up
    on_first_node ip addr add 10.78.1.1/24 dev n2
    on_first_node ip link set n2 up
    on_first_node ip route add 10.79.1.0/24 via 10.78.1.2
    ip route add default via 10.78.1.1

    cd "$dir/run/n2"
    configure_node 10.78.1.2 10.79.1.0/24
    keep containerd -c containerd.toml
    await ctr -n k8s.io images import ../bb.tar
    start_node n2 10.78.1.2
    touch ready
    wait
}

# Runs in the cluster's namespaces, so that the second node ends with the cluster. That node holds a lock on n2/alive.
spawn_node() {
    local node=$dir/run/n2
    mkdir -p "$node" /var/lib/disks
    exec 6</proc/self/ns/net 7>"$node/alive"
    flock 7
    setsid unshare --net --mount --uts --pid --fork --kill-child --mount-proc \
        "$self" serve-node "$dir" >"$node/log" 2>&1 </dev/null &
    echo $! >"$node/pid"
}

has_node() { [ -e "$dir/run/n2/alive" ] && ! flock -n "$dir/run/n2/alive" true; }

add_node() {
    remove_node
    enter "$self" spawn-node "$dir"
    until [ -e "$dir/run/n2/ready" ]; do
        has_node || { cat "$dir/run/n2/log" >&2; exit 1; }
        sleep 0.2
    done
}

remove_node() {
    [ -d "$dir/run/n2" ] || return 0
    # The kernel would remove the link too, but only some time after the node's last process.
    run ip link delete n2 2>/dev/null || true
    if has_node; then enter bash -c "kill -KILL $(cat "$dir/run/n2/pid")"; fi
    flock "$dir/run/n2/alive" true
    run kubectl delete node n2 --ignore-not-found >/dev/null
    run kubectl delete pods --all-namespaces --field-selector spec.nodeName=n2 --force &>/dev/null
    rm -r "$dir/run/n2"
}

account() {
    run kubectl create namespace "$1" >/dev/null
    run kubectl apply -n "$1" -f "$(dirname "$self")/../../examples/kubernetes/rbac.yaml" >/dev/null
    credentials "$(run kubectl create token -n "$1" --duration 24h levelhead)" "$1" >"$dir/run/$1.kubeconfig"
}

verb=${1:?expected install, up, account, run, signal, add-node, remove-node or down}
case $verb in
install | installed)
    "$verb"
    exit
    ;;
esac
mkdir -p "${2:?expected a directory}"
dir=$(realpath "$2")
export KUBECONFIG=$dir/run/kubeconfig KUBECACHEDIR=$dir/run/cache
shift 2
case $verb in
up) up ;;
down) down ;;
serve) serve ;;
run) run "$@" ;;
account) account "$1" ;;
add-node) add_node ;;
remove-node) remove_node ;;
spawn-node) spawn_node ;;
serve-node) serve_node ;;
signal) nsenter --pid="/proc/$(cat "$dir/pid")/ns/pid_for_children" bash -c "kill -$2 $(cat "$dir/run/$1.pid")" ;;
*) echo "unknown command: $verb" >&2 && exit 2 ;;
esac
