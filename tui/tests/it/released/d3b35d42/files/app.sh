# shellcheck shell=bash
# The functions that the scenarios of this release and the later ones share.

# Writes the code of the group `web`, which then answers with $1.
write_app() {
    mkdir -p app
    cp /mnt/tests/released/d3b35d42/files/serve.py app/
    echo "$1" >app/version
}

# visit HOME ADDRESS [OPTION...]: requests the site at ADDRESS, and trusts only the authority in the driver's HOME.
visit() {
    curl -fsS --max-time 30 --cacert "$1/.levelhead/gateway/localhost-ca.pem" --resolve "shop.localhost:443:$2" \
        "${@:3}" https://shop.localhost/
}

# Freezes the other processes of the sandbox, so that their files are as after a power cut.
cut_power() {
    [ $$ = 1 ]
    local process
    for process in /proc/[0-9]*; do
        [ "$process" = /proc/1 ] || kill -STOP "${process#/proc/}" 2>/dev/null || true
    done
}
