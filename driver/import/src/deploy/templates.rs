//! The group of each database, and the variables of its clients.

use driver_project::{
    Engine, Facts,
    env_files::{self, Values},
    meaning::{ends_in, has_word, is_one_of},
};
use reconciler_core::tree::CollectTree as _;

/// The password is set at each start, because the data and its backups may have an earlier one. New data
/// is made in a folder of its own, so an interrupted first start is repeated. `PGDATA` keeps the data in
/// the volume after a change to version 18 or later, whose images have another default.
const POSTGRES: &str = r#"shape.image = "postgres:17"
boot.command = ["sh", "-ec", '''
cd "$PGDATA"
if [ ! -e PG_VERSION ] && [ ! -d made ]; then
  rm -rf new
  PGDATA=$PGDATA/new docker-ensure-initdb.sh
  mv new made
fi
if [ -d made ]; then
  find made -mindepth 1 -maxdepth 1 -exec mv -t . {} +
  rm -d made
fi
docker-ensure-initdb.sh
version=$(cat PG_VERSION)
if [ "$version" != "$PG_MAJOR" ]; then
  echo "error: this data needs shape.image = \"postgres:$version\"; to upgrade, dump it there and load the dump" >&2
  exit 1
fi
printf 'ALTER ROLE app PASSWORD $pw$%s$pw$\n' "$POSTGRES_PASSWORD" | gosu postgres postgres --single postgres >/dev/null
exec docker-entrypoint.sh postgres
''']
boot.ports = { sql = 5432 }
boot.volumes = ["postgres:/var/lib/postgresql/data"]
boot.env = { POSTGRES_USER = "app", POSTGRES_DB = "app", PGUSER = "app", PGDATA = "/var/lib/postgresql/data" }
boot.stop_signal = "INT"
policy.probes.readiness = { exec = "pg_isready -h 127.0.0.1 -U app", interval = "1s" }
"#;

/// The rename comes last, so an interrupted `initdb` is repeated. Existing data names its own version.
pub(super) const POSTGRES_OF_PACKAGE: &str = r#"boot.command = ["sh", "-ec", '''
if [ ! -d data ]; then
  bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
  rm -rf new
  printenv POSTGRES_PASSWORD | "$bin/initdb" -D new -U app -A scram-sha-256 --pwfile=/dev/stdin --locale=C.UTF-8
  echo 'CREATE DATABASE app' | "$bin/postgres" --single -D new postgres
  mv new data
fi
version=$(cat data/PG_VERSION)
postgres=/usr/lib/postgresql/$version/bin/postgres
if [ ! -x "$postgres" ]; then
  echo "error: this data needs the package postgresql-$version; install it from apt.postgresql.org" >&2
  exit 1
fi
printf 'ALTER ROLE app PASSWORD $pw$%s$pw$\n' "$POSTGRES_PASSWORD" | "$postgres" --single -D data postgres >/dev/null
exec "$postgres" -D data -h 127.0.0.1 -p {port} -k ""
''']
boot.env = { PGHOST = "127.0.0.1", PGPORT = "{port}", PGUSER = "app" }
boot.secret_env.PGPASSWORD = "env:POSTGRES_PASSWORD"
boot.ports = ["sql"]
boot.volumes = ["postgres"]
boot.workdir = "{volume:postgres}"
boot.stop_signal = "INT"
boot.stop_target = "main"
policy.probes.readiness = { exec = "pg_isready -h 127.0.0.1 -p {port} -U app", interval = "1s" }
"#;

/// A new disk has the folder `lost+found`, which `initdb` refuses, so the data is in `data`, as with the
/// package. The script also starts from a restored backup of either other template. A Pod takes its stop
/// signal from the image. As process 1, Postgres would inherit a probe that is killed, take that for a
/// crash, and drop all connections.
const POSTGRES_OF_POD: &str = r#"shape.image = "postgres:17"
boot.command = ["sh", "-ec", '''
cd /var/lib/postgresql/data
if [ -e PG_VERSION ]; then
  # A backup from Docker has the data at the top.
  PGDATA=$PWD
elif [ ! -d data ]; then
  rm -rf new
  PGDATA=$PWD/new docker-ensure-initdb.sh
  mv new data
fi
docker-ensure-initdb.sh
cd "$PGDATA"
version=$(cat PG_VERSION)
if [ "$version" != "$PG_MAJOR" ]; then
  echo "error: this data needs shape.image = \"postgres:$version\"; to upgrade, dump it there and load the dump" >&2
  exit 1
fi
if ! grep -q '^listen_addresses' postgresql.conf; then
  # A backup from a server's package admits only local clients.
  echo 'host all all all scram-sha-256' >>pg_hba.conf
  echo "listen_addresses = '*'" >>postgresql.conf
fi
printf 'ALTER ROLE app PASSWORD $pw$%s$pw$\n' "$POSTGRES_PASSWORD" | gosu postgres postgres --single postgres >/dev/null
exec docker-entrypoint.sh postgres
''']
boot.ports = { sql = 5432 }
boot.volumes = ["postgres:/var/lib/postgresql/data"]
boot.env = { POSTGRES_USER = "app", POSTGRES_DB = "app", PGUSER = "app", PGDATA = "/var/lib/postgresql/data/data" }
boot.init = true
boot.secret_env.PGPASSWORD = "env:POSTGRES_PASSWORD"
policy.probes.readiness = { exec = "pg_isready -h 127.0.0.1 -U app", interval = "1s" }
"#;

const MARIADB: &str = r#"shape.image = "mariadb:11.4"
boot.command = ["sh", "-ec", '''
unset MYSQL_PWD
if [ ! -d /var/lib/mysql/mysql ]; then
  exec docker-entrypoint.sh mariadbd
fi
password=$(printenv MARIADB_PASSWORD | sed "s/['\\]/&&/g")
printf '%s;\n' 'CREATE DATABASE IF NOT EXISTS app' "GRANT ALL ON app.* TO app IDENTIFIED BY '$password'" "ALTER USER root@localhost IDENTIFIED BY '$password'" >/tmp/password.sql
exec docker-entrypoint.sh mariadbd --init-file=/tmp/password.sql
''']
boot.ports = { sql = 3306 }
boot.volumes = ["mariadb:/var/lib/mysql"]
boot.env = { MARIADB_USER = "app", MARIADB_DATABASE = "app", MARIADB_ROOT_HOST = "localhost" }
boot.secret_env.MARIADB_ROOT_PASSWORD = "env:MARIADB_PASSWORD"
boot.secret_env.MYSQL_PWD = "env:MARIADB_PASSWORD"
boot.stop_signal = "TERM"
policy.probes.readiness = { exec = "mariadb -h 127.0.0.1 -u app -e 'DO 1'", interval = "1s" }
"#;

const REDIS: &str = r#"shape.image = "redis:7.2"
boot.command = "redis-server /etc/redis.conf --dir /data --appendonly yes"
boot.configs = { "/etc/redis.conf" = 'requirepass "${REDIS_PASSWORD}"' }
boot.ports = { redis = 6379 }
boot.volumes = ["redis:/data"]
boot.secret_env.REDISCLI_AUTH = "env:REDIS_PASSWORD"
boot.stop_signal = "TERM"
policy.probes.readiness = { exec = "redis-cli -e ping", interval = "1s" }
"#;

/// A Pod has no `configs`. Its manifest has only the name of the variable with the password.
const REDIS_OF_POD: &str = r#"shape.image = "redis:7.2"
boot.command = "redis-server --requirepass {secret:REDIS_PASSWORD} --dir /data --appendonly yes"
boot.ports = { redis = 6379 }
boot.volumes = ["redis:/data"]
boot.secret_env.REDISCLI_AUTH = "env:REDIS_PASSWORD"
policy.probes.readiness = { exec = "redis-cli -e ping", interval = "1s" }
"#;

/// The keys of the group of `engine` on Kubernetes.
pub(super) fn for_pods(engine: Engine) -> String {
    let keys = match engine {
        Engine::Postgres => POSTGRES_OF_POD,
        Engine::Mariadb => MARIADB,
        Engine::Redis => REDIS_OF_POD,
    };

    // A command in a Pod is slow to start on a busy machine, and a late probe takes the database out of
    // its Service.
    keys.replace(r#"interval = "1s""#, r#"interval = "5s", timeout = "5s""#)
}

/// The port, the variable with the password, and the keys of the group.
pub(super) const fn of(engine: Engine) -> (u16, &'static str, &'static str) {
    match engine {
        Engine::Postgres => (5432, "POSTGRES_PASSWORD", POSTGRES),
        Engine::Mariadb => (3306, "MARIADB_PASSWORD", MARIADB),
        Engine::Redis => (6379, "REDIS_PASSWORD", REDIS),
    }
}

/// The variables by which the application finds the database at an address, a host and a port.
pub(super) fn client_variables(
    engine: Engine,
    facts: &Facts,
    [address, host, port]: &[String; 3],
    password: &str,
) -> Values {
    let (usual, scheme, prefixes) = match engine {
        Engine::Postgres => ("DATABASE_URL", "postgresql", "DB DATABASE POSTGRES PG SQL"),
        Engine::Mariadb => ("DATABASE_URL", "mysql", "DB DATABASE MYSQL MARIADB SQL"),
        Engine::Redis => ("REDIS_URL", "redis", "REDIS RQ_REDIS"),
    };
    let (user, database) = if engine.is_sql() { ("app", "app") } else { ("", "0") };
    let url = |scheme: &str| {
        let has_login = !password.is_empty() && !has_word(scheme, "jdbc");
        let login = if has_login { format!("{user}:{password}@") } else { String::new() };
        format!("{scheme}://{login}{address}/{database}")
    };
    let mut all = Values::from([(usual.to_owned(), url(scheme))]);
    if engine == Engine::Postgres {
        // Go's usual driver insists on TLS otherwise.
        all.insert("PGSSLMODE".to_owned(), "disable".to_owned());
    }

    // A program that stays on SQLite would take `app` for a file outside its volume.
    let has_file = facts.data.iter().any(|path| env_files::is_database_file(path));
    let may_be_file =
        |name: &str| facts.sqlite.contains_key(name) || (has_file && name == "DB_NAME");
    for name in facts.variables.iter().filter(|name| ends_in(name, "url") || !may_be_file(name)) {
        let parts = name.rsplit_once('_').or(name.strip_prefix("PG").map(|end| ("PG", end)));
        let Some((prefix, suffix)) = parts else { continue };
        let is_jdbc = prefix == "SPRING_DATASOURCE" && engine.is_sql();
        let value = match suffix {
            _ if !is_one_of(prefix, prefixes) && !is_jdbc => continue,
            "URL" if is_jdbc => url(&format!("jdbc:{scheme}")),
            "URL" | "URI" => url(scheme),
            "HOST" | "HOSTNAME" | "SERVER" => host.clone(),
            "PORT" => port.clone(),
            "PASSWORD" | "PASS" => password.to_owned(),
            "USER" | "USERNAME" | "NAME" | "DATABASE" | "DB" if engine.is_sql() => "app".to_owned(),
            "CONNECTION" if prefix == "DB" => scheme.replace("postgresql", "pgsql"),
            _ => continue,
        };
        all.insert(name.clone(), value);
    }
    let named = facts.schemes.iter().filter(|(_, scheme)| Engine::named(scheme) == Some(engine));
    all.extend(named.map(|(name, scheme)| (name.clone(), url(scheme))));
    all
}

/// The variables of all databases, with an address that leads nowhere.
pub(super) fn unreachable_variables(facts: &Facts) -> Values {
    let nowhere = ["127.0.0.1:1", "127.0.0.1", "1"].map(str::to_owned);
    let all = facts.databases.iter().flat_map(|it| client_variables(*it, facts, &nowhere, ""));
    all.collect_tree()
}
