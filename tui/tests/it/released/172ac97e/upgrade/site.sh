# shellcheck shell=bash
# Takes a live HTTPS site with `[driver] host` and a job to this build. No request fails, and no node restarts.
# shellcheck source=/dev/null
. /mnt/release/files/run.sh
use site.toml
start_machine 1
start_machine 2
old make_releases -d
old given env set SLACK_HOOK=4242424243 --yes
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

known() { nodes db && nodes web && revisions && servers && pgrep -fx 'sleep 3600'; }
new=$(levelhead version)
has_new_gateways() { [ "$(for pid in $(pgrep -x levelhead-gate); do "/proc/$pid/exe" version; done)" = "$new"$'\n'"$new" ]; }

# Each round opens a connection and reuses it. A gateway does not repeat a POST, so no failure is hidden.
load() {
    until [ -e /mnt/tmp/enough ]; do
        visit /mnt/host1 "$@" --fail-early -d '' 'https://shop.localhost/[1-4]' >>"/mnt/tmp/answers-$1" 2>>/mnt/tmp/failures || true
        sleep 0.05
    done
}
before=$(old known)
equal "the driver before the upgrade" "$(old levelhead version)" "$(old driver_version)"
load 192.0.2.11 --http1.1 &
loads=($!)
load 192.0.2.12 --http2 &
loads+=($!)
for host in 1 2; do eventually test -s /mnt/tmp/answers-192.0.2.1$host; done

given up --detach --yes
equal "the driver after the upgrade" "$new" "$(driver_version)"
eventually has_new_gateways
equal "the nodes after the upgrade" "$before" "$(known)"
equal "the site after the upgrade" "2 API_TOKEN=4242424242 COLOUR=green SLACK_HOOK=4242424243" "$(site)"

touch /mnt/tmp/finish
given wait
equal "the starts of the job" 2 "$(starts)"
equal "the fetched outputs" $'42\n42' "$(find /mnt/host1/.levelhead/drivers -path '*/results/train-?/model' -exec cat {} +)"
equal "the nodes after the job" "$before" "$(known)"

write_app 3
given up --yes
equal "the next release" "3 API_TOKEN=4242424242 COLOUR=green SLACK_HOOK=4242424243" "$(site)"
given rollback --yes
equal "the release of the old binary" "2 API_TOKEN=4242424242 COLOUR=green SLACK_HOOK=4242424243" "$(site)"
touch /mnt/tmp/enough
wait "${loads[@]}"
equal "the failed requests" "" "$(cat /mnt/tmp/failures)"
echo "site: $(cat /mnt/tmp/answers-* | wc -l) requests, and none failed"

# Without a driver, only the standing orders of the hosts can bring the servers back.
kill -KILL "$(levelhead status --json | jq .driver.pid)"
for pid in $(servers); do
    kill -KILL "$pid"
    eventually test ! -e "/proc/$pid"
done
for host in 1 2; do eventually visit /mnt/host1 192.0.2.1$host; done
given driver -d
given down --yes
