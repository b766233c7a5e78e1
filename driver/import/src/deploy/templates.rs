//! The group of each database, and the variables of its clients.

use std::collections::BTreeMap;

use driver_project::{
    Engine, Facts, env_files,
    meaning::{ends_in, has_word, is_one_of},
};

/// In a text, `@NAME` is the name of the group and of its volume.
pub(super) struct Template {
    pub(super) port: u16,
    pub(super) password: &'static str,
    pub(super) container: &'static str,
}

const POSTGRES: &str = r#"shape.image = "postgres:17"
boot.ports = { sql = 5432 }
boot.volumes = ["@NAME:/var/lib/postgresql/data"]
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
boot.volumes = ["@NAME"]
boot.workdir = "{volume:@NAME}"
boot.stop_signal = "INT"
boot.stop_target = "main"
policy.probes.readiness = { exec = "pg_isready -h 127.0.0.1 -p {port} -U app", interval = "1s" }
"#;

const MARIADB: &str = r#"shape.image = "mariadb:11.4"
boot.ports = { sql = 3306 }
boot.volumes = ["@NAME:/var/lib/mysql"]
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
boot.volumes = ["@NAME:/data"]
boot.secret_env.REDISCLI_AUTH = "env:REDIS_PASSWORD"
boot.stop_signal = "TERM"
policy.probes.readiness = { exec = "redis-cli -e ping", interval = "1s" }
"#;

pub(super) const fn of(engine: Engine) -> Template {
    match engine {
        Engine::Postgres => {
            Template { port: 5432, password: "POSTGRES_PASSWORD", container: POSTGRES }
        }
        Engine::Mariadb => {
            Template { port: 3306, password: "MARIADB_PASSWORD", container: MARIADB }
        }
        Engine::Redis => Template { port: 6379, password: "REDIS_PASSWORD", container: REDIS },
    }
}

/// The variables by which the application finds the database. Their values have `@HOST`, `@PORT` and `@PASSWORD`.
pub(super) fn client_variables(engine: Engine, facts: &Facts) -> BTreeMap<String, String> {
    let (usual, scheme, prefixes) = match engine {
        Engine::Postgres => {
            ("DATABASE_URL", "postgresql", "DB DATABASE POSTGRES PG SQL SPRING_DATASOURCE")
        }
        Engine::Mariadb => (
            "DATABASE_URL",
            "mysql",
            "DB DATABASE MYSQL MARIADB SQL SPRING_DATASOURCE WORDPRESS_DB",
        ),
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
    for name in &facts.variables {
        let Some((prefix, part)) =
            name.rsplit_once('_').or(name.strip_prefix("PG").map(|part| ("PG", part)))
        else {
            continue;
        };
        let value = match part {
            _ if !is_one_of(prefix, prefixes) => continue,
            "URL" if ends_in(prefix, "datasource") => url(&format!("jdbc:{scheme}")),
            "URL" | "URI" => url(scheme),
            "HOST" | "HOSTNAME" | "SERVER" => "@HOST".to_owned(),
            "PORT" => "@PORT".to_owned(),
            "PASSWORD" | "PASS" => "@PASSWORD".to_owned(),
            // A program that stays on SQLite would take `app` for a file outside its volume.
            _ if may_name_sqlite_file(name, facts) => continue,
            "USER" | "USERNAME" | "NAME" | "DATABASE" | "DB" if engine != Engine::Redis => {
                "app".to_owned()
            }
            "CONNECTION" if prefix == "DB" => scheme.replace("postgresql", "pgsql"),
            _ => continue,
        };
        all.insert(name.clone(), value);
    }
    let named = facts.schemes.iter().filter(|(_, scheme)| Engine::named(scheme) == Some(engine));
    all.extend(named.map(|(name, scheme)| (name.clone(), url(scheme))));
    all
}

/// True if the variable `name` is, or may be, the path of the project's database file.
fn may_name_sqlite_file(name: &str, facts: &Facts) -> bool {
    // With this variable, the file can make the program leave SQLite.
    if facts.variables.contains("DB_CONNECTION") {
        return false;
    }

    let has_file = facts.data.iter().any(|path| env_files::is_database_file(path));
    facts.sqlite.contains_key(name) || (has_file && name == "DB_NAME")
}

/// Those of them with an address, which here leads nowhere.
pub(super) fn unreachable_variables(engine: Engine, facts: &Facts) -> BTreeMap<String, String> {
    let mut all = client_variables(engine, facts);
    all.retain(|_, value| has_word(value, "HOST PORT"));
    for value in all.values_mut() {
        *value = value
            .replace("app:@PASSWORD@", "")
            .replace(":@PASSWORD@", "")
            .replace("@HOST", "127.0.0.1")
            .replace("@PORT", "1");
    }
    all
}
