//! The group of each database, and the variables of its clients.

use std::collections::BTreeMap;

use driver_project::{
    Engine, Facts, env_files,
    meaning::{ends_in, has_word, is_one_of},
};

const POSTGRES: &str = r#"shape.image = "postgres:17"
boot.ports = { sql = 5432 }
boot.volumes = ["postgres:/var/lib/postgresql/data"]
boot.env = { POSTGRES_USER = "app", POSTGRES_DB = "app" }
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
exec "/usr/lib/postgresql/$(cat data/PG_VERSION)/bin/postgres" -D data -h 127.0.0.1 -p {port} -k ""
''']
boot.ports = ["sql"]
boot.volumes = ["postgres"]
boot.workdir = "{volume:postgres}"
boot.stop_signal = "INT"
boot.stop_target = "main"
policy.probes.readiness = { exec = "pg_isready -h 127.0.0.1 -p {port} -U app", interval = "1s" }
"#;

const MARIADB: &str = r#"shape.image = "mariadb:11.4"
boot.ports = { sql = 3306 }
boot.volumes = ["mariadb:/var/lib/mysql"]
boot.env = { MARIADB_USER = "app", MARIADB_DATABASE = "app", MARIADB_ROOT_HOST = "localhost" }
boot.secret_env.MARIADB_ROOT_PASSWORD = "env:MARIADB_PASSWORD"
boot.stop_signal = "TERM"
policy.probes.readiness.exec = ["sh", "-c", 'MYSQL_PWD="$MARIADB_PASSWORD" mariadb -h 127.0.0.1 -u app -e "DO 1"']
policy.probes.readiness.interval = "1s"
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

/// The port, the variable with the password, and the keys of the group.
pub(super) const fn of(engine: Engine) -> (u16, &'static str, &'static str) {
    match engine {
        Engine::Postgres => (5432, "POSTGRES_PASSWORD", POSTGRES),
        Engine::Mariadb => (3306, "MARIADB_PASSWORD", MARIADB),
        Engine::Redis => (6379, "REDIS_PASSWORD", REDIS),
    }
}

/// The variables by which the application finds the database. Their values have `@HOST`, `@PORT` and `@PASSWORD`.
pub(super) fn client_variables(engine: Engine, facts: &Facts) -> BTreeMap<String, String> {
    let (usual, scheme, prefixes) = match engine {
        Engine::Postgres => ("DATABASE_URL", "postgresql", "DB DATABASE POSTGRES PG SQL"),
        Engine::Mariadb => ("DATABASE_URL", "mysql", "DB DATABASE MYSQL MARIADB SQL"),
        Engine::Redis => ("REDIS_URL", "redis", "REDIS RQ_REDIS"),
    };
    let url = |scheme: &str| match engine {
        Engine::Redis => "redis://:@PASSWORD@@HOST:@PORT/0".to_owned(),
        _ if has_word(scheme, "jdbc") => format!("{scheme}://@HOST:@PORT/app"),
        Engine::Postgres | Engine::Mariadb => format!("{scheme}://app:@PASSWORD@@HOST:@PORT/app"),
    };
    let mut all = BTreeMap::from([(usual.to_owned(), url(scheme))]);
    if engine == Engine::Postgres {
        // Go's usual driver insists on TLS otherwise.
        all.insert("PGSSLMODE".to_owned(), "disable".to_owned());
    }

    // A program that stays on SQLite would take `app` for a file outside its volume.
    let has_file = facts.data.iter().any(|path| env_files::is_database_file(path));
    let may_be_file =
        |name: &str| facts.sqlite.contains_key(name) || (has_file && name == "DB_NAME");
    for name in facts.variables.iter().filter(|name| ends_in(name, "url") || !may_be_file(name)) {
        let parts = name.rsplit_once('_').or(name.strip_prefix("PG").map(|part| ("PG", part)));
        let Some((prefix, part)) = parts else { continue };
        let is_jdbc = prefix == "SPRING_DATASOURCE" && engine.is_sql();
        let value = match part {
            _ if !is_one_of(prefix, prefixes) && !is_jdbc => continue,
            "URL" if is_jdbc => url(&format!("jdbc:{scheme}")),
            "URL" | "URI" => url(scheme),
            "HOST" | "HOSTNAME" | "SERVER" => "@HOST".to_owned(),
            "PORT" => "@PORT".to_owned(),
            "PASSWORD" | "PASS" => "@PASSWORD".to_owned(),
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

/// Those of them with an address, which here leads nowhere.
pub(super) fn unreachable_variables(engine: Engine, facts: &Facts) -> BTreeMap<String, String> {
    let mut all = client_variables(engine, facts);
    all.retain(|_, value| has_word(value, "HOST PORT"));
    for value in all.values_mut() {
        let without_login = value.replace("app:@PASSWORD@", "").replace(":@PASSWORD@", "");
        *value = without_login.replace("@HOST", "127.0.0.1").replace("@PORT", "1");
    }
    all
}
