# shellcheck shell=bash
# Deploys a site to the x86-64 host $HOSTS and the ARM host $GUEST, with the driver on each in turn.
# `cargo xtask arm` runs this after guest.sh. It needs busybox and curl.

rig=$PWD
unset "${!LEVELHEAD_@}" "${!XDG_@}"
export HOME=$rig/laptop PATH=$rig/package/bin:$PATH
declare -A login=([x86]=root@$HOSTS [arm]=deploy@$GUEST)

# The x86-64 host shares this machine's files, and must not install a unit or a crontab there.
mkdir -p bin laptop package/bin package/libexec/levelhead project/app
for program in systemctl loginctl crontab; do ln -s /bin/false "bin/$program"; done
cp "$X86_BINARY" package/bin/levelhead
cd project || exit

step() { echo "== ${SECONDS}s: $*"; }

fail() {
    echo "FAILED: $*"
    levelhead status || true
    exit 1
}

run() { timeout 900 levelhead "$@" || fail "levelhead $*"; }

# Writes the file, with the driver on the host $1.
write_file() {
    cat >cluster.toml <<END
version = 2
run = "mixed"
uuid = "7f1d3c0a-52b6-4e8f-9a41-6c2e8d5b7a93"
driver.host = "$1"
ingress = { hosts = ["x86", "arm"], http = 8080, https = 8443 }

[provider.servers]
kind = "ssh"
hosts = [{ name = "x86", address = "${login[x86]}" }, { name = "arm", address = "${login[arm]}" }]
ssh_config = "$rig/ssh_config"
ssh_options = ["ConnectTimeout=60", "ServerAliveCountMax=12"]

[group.web]
provider = "servers"
count = 2
boot.source = "app"
boot.setup = "sh setup.sh"
boot.command = "busybox httpd -f -p 127.0.0.1:{port}"
policy.probes.readiness = { http = "/", interval = "10s", timeout = "10s" }
policy.update = { max_surge = 1, max_unavailable = 0, observation = "1s" }

[service.web]
domains = ["mixed.test"]
tls = false
END
}

# The page has the release $1, and the architecture of the host that serves it.
write_code() { echo "echo $1 \$(uname -m) >index.html" >app/setup.sh; }

get() { curl -fsS --noproxy '*' --max-time 60 -H 'Host: mixed.test' "http://$1:8080/" 2>&1; }

# Each host must serve the release $1 from its own node, and from that of the other host.
expect_release() {
    local address answers deadline=$((SECONDS + 120))
    for address in "$HOSTS" "$GUEST"; do
        answers=
        until [ "$answers" = "$1 aarch64,$1 x86_64" ]; do
            [ $SECONDS -lt $deadline ] || fail "$address answers: $answers"
            answers=$(for _ in 1 2 3 4 5 6; do get "$address" || sleep 1; done | sort -u | paste -sd,)
        done
        echo "$address answers: $answers"
    done
}

expect_driver() {
    ssh -n -F "$rig/ssh_config" "${login[$1]}" \
        'busybox ps | grep -q "$HOME/.levelhead/drivers/mixed/.*/[l]evelhead "' ||
        fail "no driver runs on $1"
}

expect_refusal() {
    if levelhead plan >"$rig/plan" 2>&1; then fail "the plan was not refused"; fi
    cat "$rig/plan"
    grep -qF "$1" "$rig/plan" || fail "the refusal lacks: $1"
    grep -qF "cargo xtask dist --hosts $rig/package" "$rig/plan" || fail "the refusal lacks the command"
}

step "a plan is refused without an ARM binary of the same build"
packaged=$rig/package/libexec/levelhead/linux-aarch64
write_code first
write_file arm
expect_refusal "is missing"
write_file x86
LC_ALL=C sed -E 's/(levelhead-source:)[0-9a-f]{16};/\10000000000000000;/' "$ARM_BINARY" >"$packaged"
expect_refusal "other source code"
cp "$ARM_BINARY" "$packaged"

step "first deploy"
run up --yes
expect_release first
until [ -e "$rig/stop" ]; do
    get "$HOSTS" || true
    get "$GUEST" || true
    sleep 0.5
done >"$rig/answers" &
visitor=$!

for server in x86 arm; do
    step "driver on $server"
    write_code first
    write_file $server
    run up --yes
    expect_driver $server
    expect_release first

    step "update, with the driver on $server"
    write_code "from-$server"
    run up --yes
    expect_release "from-$server"

    step "rollback, with the driver on $server"
    run rollback --yes
    expect_release first
done

step "answers to a visitor since the first deploy"
touch "$rig/stop"
wait $visitor
sort "$rig/answers" | uniq -c
if grep -qvE ' (aarch64|x86_64)$' "$rig/answers"; then fail "a request failed"; fi
run down --yes
step passed
