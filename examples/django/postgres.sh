#!/bin/sh
# Creates a database cluster on the first start, then runs PostgreSQL in the foreground.
# The cluster is in the directory of the first argument, or else in the slot's data directory.
# With BACKUPS set to a directory, `postgres.sh --backup PORT` copies the running cluster there, and a
# first start uses that copy instead of an empty cluster.
set -eu
bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
# Debian keeps these programs off the PATH. Other systems, such as a Mac with Homebrew, have them there.
if [ ! -d "$bin" ]; then
    server=$(command -v postgres) || { echo "install PostgreSQL, and put its programs on the PATH" >&2; exit 1; }
    bin=$(dirname "$server")
fi
if [ "${1:-}" = --backup ]; then
    rm -rf "$BACKUPS/new"
    "$bin/pg_basebackup" --host=127.0.0.1 --port="$2" --username=postgres --checkpoint=fast --pgdata="$BACKUPS/new"
    # Renames keep a partial copy from ever having the name that a start uses.
    rm -rf "$BACKUPS/old"
    [ ! -d "$BACKUPS/pgdata" ] || mv "$BACKUPS/pgdata" "$BACKUPS/old"
    mv "$BACKUPS/new" "$BACKUPS/pgdata"
    exec rm -rf "$BACKUPS/old"
fi
cd "${1:-$LEVELHEAD_DATA}"
if [ ! -d pgdata ]; then
    # The rename comes last, so an interrupted initdb is simply repeated.
    rm -rf pgdata.new
    if [ -n "${BACKUPS:-}" ] && [ -d "$BACKUPS/pgdata" ]; then
        cp -a "$BACKUPS/pgdata" pgdata.new
    else
        "$bin/initdb" --pgdata=pgdata.new --username=postgres --auth=trust --encoding=UTF8 --no-locale
    fi
    mv pgdata.new pgdata
fi
exec "$bin/postgres" -D pgdata -h 127.0.0.1 -p "$PORT" -k ''
