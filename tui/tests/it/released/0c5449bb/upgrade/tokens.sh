# shellcheck shell=bash
# A token that either version adds or revokes takes effect at once, under a driver of either version.
cat >cluster.toml <<'TOML'
version = 1
run = "tokens"
uuid = "5e0c7a52-91d3-4b68-8f27-3c1a6d9e4b70"
[group.idle]
count = 1
boot.command = ["sleep", "600"]
TOML
make_certificate
answer() { request --cacert /mnt/tmp/ca.pem https://127.0.0.1:7700/v1/health -H "authorization: Bearer $1" | jq .status; }
accepts() { [ "$(answer "$1")" = 200 ]; }
binaries=(/mnt/{driver,bin}/levelhead)

old given up --yes
kept=$(levelhead token add kept 2>/dev/null)
revoked=none
for driver in "${binaries[@]}"; do
    "$driver" driver --listen 127.0.0.1:7700 --tls-cert /mnt/tmp/chain.pem --tls-key /mnt/tmp/key.pem 2>/mnt/tmp/driver.log &
    drivers+=($!)
    eventually accepts "$kept"
    equal "a token that was revoked before $driver started" 401 "$(answer "$revoked")"
    for adder in "${binaries[@]}"; do
        for revoker in "${binaries[@]}"; do
            revoked=$("$adder" token add ci 2>/dev/null)
            equal "added by $adder under $driver" 200 "$(answer "$revoked")"
            quietly "$revoker" token revoke ci
            equal "added by $adder and revoked by $revoker under $driver" 401 "$(answer "$revoked")"
        done
    done
    accepts "$kept"
    stop_driver
done
