# shellcheck shell=bash
# The functions that the scripts with `site.toml` share.
# shellcheck source=/dev/null
. /mnt/tests/released/d3b35d42/files/app.sh

# Requests the site often enough for the release to be compared with another.
browse() { visit /mnt/host1 192.0.2.12 'https://shop.localhost/#[1-30]' >/dev/null; }

# Makes eight releases. The sixth fails, and the last one, with version 4 of the code, is on probation.
make_history() {
    printf '%s\n' COLOUR=red SIZE=1 OBSOLETE=yes API_TOKEN=4242424241 >.env
    write_app 1
    given up -d --yes -m "version 1"
    given env set COLOUR=green --yes
    given env set API_TOKEN --yes <<<4242424242
    given env unset OBSOLETE --yes
    write_app 2
    given up -d --yes -m "version 2"
    rm app/version
    exits up -d --yes -m "its setup fails"
    write_app 3
    sed -i s/SIZE=1/SIZE=2/ .env
    given up -d --yes -m "version 3"
    browse
    write_app 4
    given up -d --yes -m "version 4"
}

servers() { pgrep -f '^/mnt/bin/python3 -S serve.py'; }

# The variables of `.env` that the servers have.
variables() {
    for pid in $(servers); do tr '\0' '\n' <"/proc/$pid/environ"; done |
        grep -E '^(API_TOKEN|COLOUR|OBSOLETE|SIZE)=' | sort -u | paste -sd ' '
}

# The code and the variables that the site has.
serving() { echo "$(visit /mnt/host1 192.0.2.12) $(variables)"; }

probation() { levelhead status --json | jq -c '.update_errors | map({group, rolls_back_until})'; }
