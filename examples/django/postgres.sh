#!/bin/sh
# Creates a database cluster on the first start, then runs PostgreSQL in the foreground.
# The cluster is in the directory of the first argument, or else in the slot's data directory.
set -eu
bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
cd "${1:-$LEVELHEAD_DATA}"
if [ ! -d pgdata ]; then
    # The rename comes last, so an interrupted initdb is simply repeated.
    rm -rf pgdata.new
    "$bin/initdb" --pgdata=pgdata.new --username=postgres --auth=trust --encoding=UTF8 --no-locale
    mv pgdata.new pgdata
fi
exec "$bin/postgres" -D pgdata -h 127.0.0.1 -p "$PORT" -k ''
