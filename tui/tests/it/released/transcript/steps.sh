# shellcheck shell=bash
# The functions that scenarios are written in. A step saves its exit code and its output in the transcript.
set -euo pipefail
trap 'echo "$0:$LINENO: failed: $BASH_COMMAND" >&2' ERR
unset BASH_ENV
steps=1000
kind=live
last=
drivers=()

# Say `stored` while the output depends only on a stored journal, so that passes and events are exact too.
reading() { kind=$1; }

# step NAME COMMAND...
step() {
    local name=$1 code=0
    shift
    last=/mnt/transcript/$((++steps))
    "$@" >"$last.out" 2>"$last.err" || code=$?
    echo "$kind $code $name" >"$last.step"
}

# True if the binary has the defaults of 0.2.0: `up` leaves a driver, and no save rents a machine.
has_safe_defaults() { [[ $(levelhead help up) == *--once* ]]; }

# Runs `levelhead`. The scenarios start their drivers themselves, so `up` and `apply` leave one only with -d, as they
# did in the recorded releases.
without_driver() {
    local once=()
    if [[ "$* " =~ ^(--json\ )?(up|apply)\  && " $* " != *" -d "* ]] && has_safe_defaults; then
        once=(--once --allow unsupervised)
    fi
    levelhead "$@" "${once[@]}"
}

# The flag for a deploy on stored hosts. Their archive has no fractions of seconds, so the files of the
# release seem to have been written by its nodes.
on_unpacked_release() { ! has_safe_defaults || echo --allow=files-left-behind; }

# Pins the JSON and the exit code of a command.
pin() { step "$*" without_driver --json "$@"; }

# Pins only the exit code of a command.
exits() { step "$*" quietly without_driver "$@"; }
quietly() { "$@" >/dev/null 2>&1; }

# says NAME COMMAND...: pins a line of text, including its numbers.
says() { step "$1" jq -R . <<<"$("${@:2}")"; }

# words NAME COMMAND...: pins that the command prints at least the lines that the release did.
words() { kind=words step "$@"; }

# The value of a jq filter in the last step's output.
field() { jq -r "$1" "$last.out"; }

# Pins a plan, and the result of confirming it by its hash.
change() {
    pin "$@" --dry-run
    pin "$@" --confirm "$(field '.hash // .plan.hash')"
}

# Runs a command that only prepares later steps.
given() { without_driver "$@" >/mnt/tmp/given 2>&1 || { cat /mnt/tmp/given >&2 && false; }; }

# Runs a function of this file, or `levelhead`, with the binary of --driver.
old() { PATH=/mnt/driver:$PATH "$@"; }

# equal WHAT EXPECTED FOUND
equal() { [ "$2" = "$3" ] || { printf '%s\n  expected %s\n  found    %s\n' "$@" >&2 && exit 1; }; }

eventually() {
    local deadline=$((SECONDS + 120))
    until "$@" >/mnt/tmp/eventually 2>&1; do
        if [ "$SECONDS" -gt "$deadline" ]; then
            echo "timed out on: $*" >&2
            tail -n 30 /mnt/tmp/eventually /mnt/tmp/driver.log >&2
            levelhead status >&2
            exit 1
        fi
        sleep 0.2
    done
}
shows() { levelhead "${@:2}" --json | jq -e "$1"; }
until_status() { eventually shows "$1" status; }
converged() { until_status '.state == "converged" and .generation > 0'; }

# Starts a driver, without waiting for it.
launch() {
    /mnt/driver/levelhead driver "$@" >>/mnt/tmp/driver.log 2>&1 &
    drivers+=($!)
}
drive() {
    launch "$@"
    eventually curl -fs --unix-socket "$LEVELHEAD_STATE_DIR/control.sock" http://x/v1/ready
}
stop_driver() {
    kill "${drivers[-1]}"
    wait "${drivers[-1]}" || true
    unset 'drivers[-1]'
}

# Prints the status, the media type and the body of a response.
request() {
    local head
    head=$(curl -sN -o /mnt/tmp/body -w '"status":%{http_code},"type":"%{content_type}"' "$@") || true
    # The body does not pass through jq, some versions of which turn 1.0 into 1.
    case $head in
    *ndjson*) echo "{$head,\"body\":[$(paste -sd, /mnt/tmp/body)]}" ;;
    *json*) echo "{$head,\"body\":$(cat /mnt/tmp/body)}" ;;
    *) echo "{$head}" ;;
    esac
    : >/mnt/tmp/body
}
local_request() { request --unix-socket "$LEVELHEAD_STATE_DIR/control.sock" "http://x$1" "${@:2}"; }
get() { for route in "$@"; do step "GET $route" local_request "$route"; done; }
post() { step "POST $1 $2" local_request "$1" -H 'content-type: application/json' -d "$2"; }

# The metrics' types, and their series without values.
series() { levelhead metrics | sed -E '/^# HELP/d; /^#/!s/ [^ ]+$//'; }

# The events of the run's subjects, without their order, times and texts.
event_kinds() { levelhead events --limit 100000 --json | jq -r '"\(.subject) \(.kind)"'; }

# The leases of `cloud.py`, and the sessions of their workloads.
machines() { find cloud -name '*.json' -exec cat {} + | jq -cs 'map([.lease.id, .workload]) | sort'; }

# Copies files of the release's folder `files` into the run's directory.
use() { for file in "$@"; do cp "/mnt/release/files/$file" "${file/#*.toml/cluster.toml}"; done; }

# Accepts connections on the ports that `cloud.py` reports for its machines, since a served port is probed.
open_cloud_ports() {
    python3 -S -c '
import select, socket
servers = [socket.create_server(("127.0.0.1", port)) for port in range(9000, 9010)]
while True:
    for server in select.select(servers, [], [])[0]:
        server.accept()[0].close()' >/dev/null 2>&1 &
    disown
}

# Packs paths below /mnt for `run.py store`, and unpacks them again. A kept state knows its files by their times, which
# only the POSIX format keeps exactly.
store() {
    tar -C /mnt --format=posix --pax-option=delete=atime,delete=ctime --sort=name --sparse --warning=no-file-ignored \
        --exclude=bin --exclude=state/logs -c "$@" | gzip -9n >/mnt/transcript/stored.tar.gz
}
unpack() { tar -C /mnt --warning=no-timestamp -xzpf "/mnt/release/stored/$1.tar.gz"; }

start_etcd() {
    etcd --data-dir /mnt/etcd >/mnt/tmp/etcd.log 2>&1 \
        --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 &
    eventually etcdctl get probe
}

# start_host N [ADDRESS [WRAPPER...]]: starts the SSH server of host N, by default at 127.0.0.1N. Its home, /mnt/hostN,
# already has the binaries.
start_host() {
    local keys=/mnt/tmp address=${2:-127.0.0.1$1} binary digest
    if [ ! -e $keys/id ]; then
        mkdir /run/sshd
        for key in id host; do ssh-keygen -q -t ed25519 -N '' -f $keys/$key; done
        echo "* $(cat $keys/host.pub)" >$keys/known_hosts
        printf '%s\n' "IdentityFile $keys/id" 'IdentityAgent none' "UserKnownHostsFile $keys/known_hosts" \
            'GlobalKnownHostsFile /dev/null' 'KexAlgorithms curve25519-sha256' >$keys/ssh_config
        openssl sha256 -r /mnt/{bin,driver}/levelhead | tr -d '*' >$keys/digests
    fi
    while read -r digest binary; do
        mkdir -p "/mnt/host$1/.levelhead/bin/${digest:0:16}"
        ln -sf "$binary" "/mnt/host$1/.levelhead/bin/${digest:0:16}/levelhead"
    done <$keys/digests
    "${@:3}" /usr/sbin/sshd -f /dev/null -h $keys/host -E $keys/sshd.log -o PidFile=$keys/sshd"$1".pid \
        -o ListenAddress="$address" -o "AuthorizedKeysFile $keys/id.pub /mnt/host$1/.ssh/authorized_keys" \
        -o StrictModes=no -o UsePAM=no -o PasswordAuthentication=no -o SetEnv=HOME=/mnt/host"$1"
    eventually test -s $keys/sshd"$1".pid
}

# start_server N [WRAPPER...]: starts host N at 192.0.2.1N, with ports of its own, as its gateway needs.
start_server() {
    if ! ip link show hosts >/dev/null 2>&1; then
        ip link add hosts address 02:00:00:00:00:01 up type bridge
        ip address add 192.0.2.1/24 dev hosts
    fi
    ip netns add "host$1"
    ip link add "host$1" master hosts up type veth peer name eth0 netns "host$1"
    ip -n "host$1" address add "192.0.2.1$1/24" dev eth0
    ip -n "host$1" link set eth0 up
    ip -n "host$1" link set lo up
    start_host "$1" "192.0.2.1$1" nsenter --net="/run/netns/host$1" "${@:2}"
}

# Starts server N with a host name of its own, without which it would keep no copy of the journal.
# shellcheck disable=SC2016 # the inner shell expands it
start_machine() { start_server "$1" unshare --uts sh -c 'hostname "$0" && exec "$@"' "host$1"; }

# Ends the SSH server of host N and its connections. Its nodes keep running.
stop_host() {
    # shellcheck disable=SC2046 # one word for each process
    kill $(ss -Htanp src "127.0.0.1$1:22" | grep -Po 'pid=\K\d+' | sort -u)
}

# Writes a CA and a certificate for 127.0.0.1.
make_certificate() {
    openssl req -x509 -newkey ed25519 -noenc -subj /CN=authority -keyout /mnt/tmp/ca.key -out /mnt/tmp/ca.pem
    openssl req -new -newkey ed25519 -noenc -subj /CN=driver -keyout /mnt/tmp/key.pem |
        openssl x509 -req -CA /mnt/tmp/ca.pem -CAkey /mnt/tmp/ca.key -out /mnt/tmp/chain.pem \
            -extfile <(printf 'subjectAltName = IP:127.0.0.1\nbasicConstraints = critical, CA:FALSE\n')
} 2>/dev/null

# listen drive|launch PORT: starts a driver that also serves that port, with the certificate.
listen() { "$1" --listen "127.0.0.1:$2" --tls-cert /mnt/tmp/chain.pem --tls-key /mnt/tmp/key.pem; }
