# shellcheck shell=bash
# Takes a live HTTPS site with `[driver] host` to this build. No request fails, and no node or job restarts.
# shellcheck source=/dev/null
. /mnt/release/files/app.sh
use site.toml
write_app 1
start_server 1
start_server 2
export PASSWORD=4242424242
old given up -d --yes
cat >>cluster.toml <<'TOML'
[group.train]
kind = "job"
provider = "own"
count = 2
together = true
outputs = { from = "out", every = "10s" }
boot.command = ["sh", "-c", "echo >>/mnt/tmp/starts; until [ -e /mnt/tmp/finish ]; do sleep 1; done; echo 42 >{data}/out/model"]
TOML
old given up --detach --yes
starts() { wc -l </mnt/tmp/starts; }
has_started() { [ "$(starts)" = 2 ]; }
eventually has_started

nodes() {
    levelhead status --json | jq -c '[.nodes[] | [.slot, .attempt]]'
    pgrep -f '^/mnt/bin/python3 -S serve.py'
}
# The versions of the programs that some processes run.
versions() { for pid in "$@"; do "/proc/$pid/exe" version; done; }
driver() { levelhead status --json | jq .driver.pid; }
new=$(levelhead version)
# shellcheck disable=SC2046 # one word for each process
has_new_gateways() { [ "$(versions $(pgrep -x levelhead-gate))" = "$new"$'\n'"$new" ]; }

# Each round opens a connection and reuses it. A gateway does not repeat a POST, so no failure is hidden.
load() {
    until [ -e /mnt/tmp/enough ]; do
        visit /mnt/host1 "$@" --fail-early -d '' 'https://shop.localhost/[1-4]' >>"/mnt/tmp/answers-$1" 2>>/mnt/tmp/failures || true
    done
}
before=$(nodes)
equal "the driver before the upgrade" "$(old levelhead version)" "$(versions "$(driver)")"
load 192.0.2.11 --http1.1 &
loads=($!)
load 192.0.2.12 --http2 &
loads+=($!)
for host in 1 2; do eventually test -s /mnt/tmp/answers-192.0.2.1$host; done

given up --detach --yes
upgraded=$(driver)
equal "the driver after the upgrade" "$new" "$(versions "$upgraded")"
eventually has_new_gateways
equal "the nodes after the upgrade" "$before" "$(nodes)"

# Without this list, the server takes the old binary for a build that it has never had.
rm /mnt/host1/.levelhead/drivers/released/builds.json
old given up --detach --yes
equal "the driver after an up of the old binary" "$upgraded" "$(driver)"

touch /mnt/tmp/finish
given wait
equal "the starts of the job" 2 "$(starts)"
equal "the fetched outputs" $'42\n42' "$(find /mnt/host1/.levelhead/drivers -path '*/results/train-?/model' -exec cat {} +)"
equal "the nodes after the job" "$before" "$(nodes)"

write_app 2
given up -d --yes
equal "the next release" 2 "$(visit /mnt/host1 192.0.2.12)"
given rollback --yes
equal "the release of the old binary" 1 "$(visit /mnt/host1 192.0.2.12)"
touch /mnt/tmp/enough
wait "${loads[@]}"
equal "the failed requests" "" "$(cat /mnt/tmp/failures)"
echo "site: $(cat /mnt/tmp/answers-* | wc -l) requests, and none failed"
given down --yes
