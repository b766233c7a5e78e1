#!/bin/sh
# An `exec` provider that only keeps records, so that a benchmark can have many nodes.
# Each lease is a file in ../leases, whose last line is its state. Most calls start no other process.
set -eu
read -r request || true

# Sets $value to a string or number of the request.
field() {
    value=${request#*\""$1"\":}
    value=${value#\"}
    value=${value%%[\",\}]*}
}

store() {
    printf '%s,"workload":%s}\n' "${state%,\"workload\":*}" "$1" >>"$file"
}

field call
call=$value
if [ "$call" = list-owned ]; then
    owned=$(find ../leases -type f -exec tail -qn1 {} + | paste -sd,)
    printf '{"ok":{"complete":true,"owned":[%s]}}\n' "$owned"
    exit
fi

field attempt
attempt=$value file=../leases/$value state='{"present":false}'
if [ -e "$file" ]; then
    while read -r line; do state=$line; done <"$file"
fi
endpoint='"endpoint":{"host":"node.invalid","ports":{}}'
case $call in
create-lease)
    if [ ! -e "$file" ]; then
        field slot
        state="{\"present\":true,\"slot\":\"$value\",\"attempt\":\"$attempt\""
        field fence
        state="$state,\"fence\":$value,\"lease\":{\"id\":\"$attempt\"},$endpoint"
        store '{"state":"absent"}'
    fi
    state="{\"lease\":{\"id\":\"$attempt\"},$endpoint}"
    ;;
start-bootstrap)
    field session
    store "{\"state\":\"running\",\"handle\":{\"session\":\"$value\"}}"
    state="{\"handle\":{\"session\":\"$value\"}}"
    ;;
cancel-bootstrap)
    if [ -e "$file" ]; then store '{"state":"absent"}'; fi
    state='{}'
    ;;
destroy-lease)
    rm -f "$file"
    state='{}'
    ;;
lookup-endpoint) state="{$endpoint}" ;;
complete-bootstrap) state='{}' ;;
esac
printf '{"ok":%s}\n' "$state"
