#!/usr/bin/env bash
# Builds stand-ins for the images of the guide from this machine's packages, because tests reach no registry.
#
#   images.sh DIR    writes DIR/postgres.tar, DIR/redis.tar and DIR/shop.tar
#
# They have the paths, users and variables of the official images, and their scripts do only what the
# groups of `init` need. The programs have the versions of this machine, whatever the tags say.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
cd "$1"
postgres=$(printf '%s\n' /usr/lib/postgresql/* | sort -V | tail -n 1)
major=$(basename "$postgres")

# begin NAME FILE... starts an image with busybox, the files, and the libraries that they need.
begin() {
    root=$1/root
    shift
    mkdir -p "$root"/{bin,etc,usr/local/bin}
    install -d -m 1777 "$root/tmp"
    cp /bin/busybox "$root/bin"
    chroot "$root" /bin/busybox --install -s /bin
    printf '%s\n' root:x:0:0::/:/bin/sh postgres:x:999:999::/:/bin/sh redis:x:998:998::/:/bin/sh >"$root/etc/passwd"

    set -- "$@" /usr/bin/setpriv
    ldd "$@" | grep -o '/[^ :]*' | sort -u | xargs cp -L --parents -t "$root"
    script gosu <<'END'
user=$(id -u "$1")
shift
exec /usr/bin/setpriv --reuid "$user" --regid "$user" --clear-groups "$@"
END
}

script() {
    { echo '#!/bin/sh -e' && cat; } >"$root/usr/local/bin/$1"
    chmod 755 "$root/usr/local/bin/$1"
}

# finish NAME TAG CONFIG
finish() {
    tar -C "$root" -cf "$1/layer.tar" .
    cat >"$1/config.json" <<END
{"architecture": "$(dpkg --print-architecture)", "os": "linux", "config": {$3},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum "$1/layer.tar" | cut -d' ' -f1)"]}}
END
    echo "[{\"Config\": \"config.json\", \"Layers\": [\"layer.tar\"], \"RepoTags\": [\"$2\"]}]" >"$1/manifest.json"
    tar -C "$1" -cf "$1.tar" manifest.json config.json layer.tar
    rm -r "$1"
}

path="\"PATH=/usr/local/bin:/usr/bin:/bin:$postgres/bin\""

begin postgres "$postgres"/bin/{postgres,initdb,psql,pg_isready} "$postgres"/lib/{plpgsql,dict_snowball}.so
cp -rL --parents "/usr/share/postgresql/$major" "$root"
echo "listen_addresses = '*'" >>"$root/usr/share/postgresql/$major/postgresql.conf.sample"
install -d -o 999 "$root/var/run/postgresql" "$root/var/lib/postgresql/data"
script docker-ensure-initdb.sh <<'END'
mkdir -p "$PGDATA"
chmod 700 "$PGDATA"
chown -R postgres "$PGDATA"
[ ! -e "$PGDATA/PG_VERSION" ] || exit 0
gosu postgres initdb --no-sync -U "$POSTGRES_USER"
echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
echo "CREATE DATABASE $POSTGRES_DB" | gosu postgres postgres --single postgres
END
script docker-entrypoint.sh <<'END'
[ "$1" = postgres ] || exec "$@"
docker-ensure-initdb.sh
exec gosu postgres "$@"
END
finish postgres postgres:17 \
    "\"Env\": [$path, \"PG_MAJOR=$major\"], \"Entrypoint\": [\"docker-entrypoint.sh\"], \"StopSignal\": \"SIGINT\""

begin redis /usr/bin/redis-{server,cli}
install -d -o 998 "$root/data"
script docker-entrypoint.sh <<'END'
[ "$1" = redis-server ] || exec "$@"
chown -R redis .
exec gosu redis "$@"
END
finish redis redis:7.2 \
    "\"Env\": [$path], \"Entrypoint\": [\"docker-entrypoint.sh\"], \"WorkingDir\": \"/data\", \"Volumes\": {\"/data\": {}}"

begin shop "$postgres/bin/psql" /usr/bin/redis-cli
cp -r "$here/shop" "$root/app"
finish shop registry.example.com/shop:1 "\"Env\": [$path], \"WorkingDir\": \"/app\""
