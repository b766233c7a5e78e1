# shellcheck shell=bash
# Takes a live site with standing orders and a sweep in progress to this build. No node or trial restarts for that.
# shellcheck source=/dev/null
. /mnt/tests/released/d3b35d42/files/app.sh
use site.toml
write_app 1
start_machine 1
start_machine 2
PASSWORD=4242424242 old given up -d --yes
sed -n '/^\[group.sweep\]/,$p' /mnt/release/files/sweep.toml >>cluster.toml
echo 'provider = "own"' >>cluster.toml
old given up --detach --yes
until_status '.jobs[] | select(.slot == "sweep-1") | .fetched.files == 1'

servers() { pgrep -f '^/mnt/bin/python3 -S serve.py'; }
has_two_servers() { [ "$(servers | wc -l)" = 2 ]; }
driver() { levelhead status --json | jq .driver.pid; }
attempts() { levelhead status --json | jq -c '[.nodes[] | select(.slot | startswith("web")) | .attempt]'; }
keeper_versions() { for pid in $(pgrep -x levelhead-keep); do "/proc/$pid/exe" version; done; }
has_keepers() { [ "$(keeper_versions)" = "$1"$'\n'"$1" ]; }

# Kills the driver and both servers, so that only standing orders can bring the site back.
crash() {
    eventually has_keepers "$("/proc/$(driver)/exe" version)"
    kill -KILL "$(driver)"
    for pid in $(servers); do
        kill -KILL "$pid"
        eventually test ! -e "/proc/$pid"
    done
    eventually has_two_servers
    for pid in $(servers); do grep -qzx PASSWORD=4242424242 "/proc/$pid/environ"; done
    for host in 1 2; do eventually visit /mnt/host1 192.0.2.1$host; done
}

attempts=$(attempts)
crash
restarted=$(servers)
given up --detach --yes
equal "the driver after the upgrade" "$(levelhead version)" "$("/proc/$(driver)/exe" version)"
until_status '.groups[] | select(.group == "web") | .ready == 2'
equal "the servers that the old orders restarted" "$restarted" "$(servers)"

crash
restarted=$(servers)
given driver -d
touch /mnt/tmp/finish
given wait
equal "the servers that the new orders restarted" "$restarted" "$(servers)"
equal "their attempts" "$attempts" "$(attempts)"
equal "the starts of the trials" $'0 starts\n1 starts\n2 starts' "$(cat /mnt/tmp/starts)"
given fetch
equal "the fetched outputs" $'40\n41\n42' "$(cat results/sweep-?/model)"

write_app 2
given up -d --yes
equal "the next release" 2 "$(visit /mnt/host1 192.0.2.12)"
equal "the installs on both hosts" 2 "$(wc -l </mnt/tmp/installs)"
given down --yes
has_no_keeper() { ! pgrep -x levelhead-keep; }
eventually has_no_keeper
