//! The conventions of frameworks: their mode, keys, data, migrations and databases.

use super::{
    Engine, Facts, Folder, Secret, env_files,
    meaning::{self, has_word, is_one_of},
};

const MANIFESTS: &str = "package.json Gemfile requirements.txt requirements/base.txt pyproject.toml Pipfile go.mod Cargo.toml mix.exs pom.xml build.gradle composer.json";
/// A folder with such a name that git ignores holds data.
const DATA_NAMES: &str = "attachments data db dbs files instance media storage upload uploads";
/// Like a dotfile, such a file only keeps its folder in git.
const PLACEHOLDERS: &str = "delete.me empty keep placeholder readme readme.md readme.txt";
const MASTER_KEYS: &str = "config/credentials/production.key config/master.key";

struct Framework {
    /// A file that marks it, and a text in that.
    mark: (&'static str, &'static str),
    env: &'static [(&'static str, &'static str)],
    key: Option<&'static str>,
    data: Option<&'static str>,
    migration: Option<&'static str>,
    /// Variables that it reads without the project naming them.
    variables: &'static [&'static str],
}

const PLAIN: Framework =
    Framework { mark: ("", ""), env: &[], key: None, data: None, migration: None, variables: &[] };

const FRAMEWORKS: &[Framework] = &[
    Framework {
        mark: ("config/application.rb", ""),
        env: &[
            ("RAILS_ENV", "production"),
            ("RAILS_LOG_TO_STDOUT", "1"),
            ("RAILS_SERVE_STATIC_FILES", "1"),
        ],
        key: Some("SECRET_KEY_BASE"),
        variables: &["DATABASE_URL"],
        ..PLAIN
    },
    Framework {
        mark: ("config/database.yml", ""),
        migration: Some("bundle exec rails db:prepare"),
        ..PLAIN
    },
    Framework { mark: ("config/storage.yml", "Disk"), data: Some("storage"), ..PLAIN },
    Framework { mark: ("config.ru", ""), env: &[("RACK_ENV", "production")], ..PLAIN },
    Framework {
        mark: ("manage.py", "django"),
        migration: Some("python manage.py migrate --noinput"),
        ..PLAIN
    },
    Framework { mark: ("alembic.ini", ""), migration: Some("alembic upgrade head"), ..PLAIN },
    Framework { mark: ("package.json", ""), env: &[("NODE_ENV", "production")], ..PLAIN },
    Framework { mark: ("go.mod", "gin-gonic/gin"), env: &[("GIN_MODE", "release")], ..PLAIN },
    Framework {
        mark: ("mix.exs", ":phoenix"),
        env: &[("PHX_SERVER", "true")],
        key: Some("SECRET_KEY_BASE"),
        ..PLAIN
    },
    Framework {
        mark: ("artisan", ""),
        env: &[("APP_ENV", "production"), ("APP_DEBUG", "false"), ("LOG_CHANNEL", "stderr")],
        key: Some("APP_KEY"),
        data: Some("storage"),
        migration: Some("php artisan migrate --force"),
        ..PLAIN
    },
    Framework {
        mark: ("symfony.lock", ""),
        env: &[("APP_ENV", "prod")],
        key: Some("APP_SECRET"),
        ..PLAIN
    },
    Framework { mark: ("pom.xml", "spring-boot"), variables: SPRING, ..PLAIN },
    Framework { mark: ("build.gradle", "spring-boot"), variables: SPRING, ..PLAIN },
];
const SPRING: &[&str] =
    &["SPRING_DATASOURCE_URL", "SPRING_DATASOURCE_USERNAME", "SPRING_DATASOURCE_PASSWORD"];

fn found<'a>(folder: &'a Folder<'_>) -> impl Iterator<Item = &'static Framework> + 'a {
    FRAMEWORKS.iter().filter(|Framework { mark: (file, text), .. }| {
        folder.has(file) && folder.mentions(file, &[text])
    })
}

/// The usual migration, and the file that suggests it.
pub fn migration(folder: &Folder<'_>) -> Option<(&'static str, &'static str)> {
    found(folder).find_map(|framework| Some((framework.mark.0, framework.migration?)))
}

/// True if `scripts` seem to migrate the database.
pub fn migrates(scripts: &str) -> bool {
    has_word(scripts, "migrate migration migrations prepare alembic prestart upgrade")
}

pub fn read(folder: &Folder<'_>, facts: &mut Facts) {
    for framework in found(folder) {
        let source = framework.mark.0;
        for (name, value) in framework.env {
            facts.set_env(source, name, value);
        }
        if let Some(name) = framework.key {
            facts.add_secret(name, Secret::Random);
        }
        facts.add_data(source, framework.data.unwrap_or_default());
        facts.variables.extend(framework.variables.iter().map(|name| (*name).to_owned()));
    }
    for name in facts.variables.clone() {
        if meaning::is_signing_key(&name) && name != "SECRET" {
            facts.add_secret(&name, Secret::Random);
        } else if meaning::is_secret(&name, "")
            && has_word(&name, "admin api client private smtp")
            && !meaning::is_random(&name)
        {
            facts.add_secret(&name, Secret::Optional);
        } else if is_one_of(&name, "RUN_MIGRATIONS AUTO_MIGRATE") {
            facts.set_env("the code", &name, "true");
        } else if (is_one_of(&name, "PHX_HOST NEXTAUTH_URL")
            || meaning::ends_in(&name, "hosts origins"))
            && let Some(value) = meaning::for_production(&name, "", &facts.domains)
        {
            facts.set_env("the code", &name, &value);
        }
    }
    rails(folder, facts);
    django(folder, facts);
    databases(folder, facts);
    keys_in_settings(folder, facts);
    if folder.has("artisan")
        && facts.databases.iter().all(|engine| *engine == Engine::Redis)
        && facts.existing_data.is_none()
    {
        env_files::read_sample("artisan", "DB_DATABASE", "database.sqlite", facts);
    }
}

fn rails(folder: &Folder<'_>, facts: &mut Facts) {
    const DATABASES: &str = "config/database.yml";
    if let Some(key) = folder.first(MASTER_KEYS) {
        // The credentials have their own.
        facts.secrets.remove("SECRET_KEY_BASE");
        facts.add_secret("RAILS_MASTER_KEY", Secret::File(key));
        facts.took(key, "RAILS_MASTER_KEY");
    } else if folder.has("config/credentials.yml.enc") {
        facts.add_secret("RAILS_MASTER_KEY", Secret::Optional);
    }
    if !folder.has(DATABASES)
        && let Some(sample) = env_files::example_of(folder, DATABASES)
    {
        facts.warn(&sample, format!("Rails needs {DATABASES}; copy it there, add `!{DATABASES}` to .levelheadignore, delete the cluster file, and run `init` again"));
    }
    let text = folder.statements(DATABASES);
    let production = text.split_once("production:").map_or("", |(_, rest)| rest);
    let production: Vec<_> =
        production.lines().take_while(|line| !line.starts_with(char::is_alphabetic)).collect();
    let adapter = production
        .iter()
        .copied()
        .chain(text.lines())
        .find_map(|line| line.trim().strip_prefix("adapter:"));
    let files: Vec<_> = production
        .iter()
        .flat_map(|line| line.split([' ', '"', '\'']))
        .filter(|word| env_files::is_database_file(word))
        .collect();
    if let Some((adapter, engine)) =
        adapter.and_then(|name| Some((name.trim(), Engine::named(name)?)))
        && files.is_empty()
    {
        facts.need(DATABASES, engine);
        if adapter.chars().all(char::is_alphanumeric) {
            facts.schemes.insert("DATABASE_URL".to_owned(), adapter.to_owned());
        }
    }
    for file in files {
        facts.provided.push(Engine::Postgres);
        facts.add_data(DATABASES, if file.starts_with("storage/") { "storage" } else { file });
    }
}

fn django(folder: &Folder<'_>, facts: &mut Facts) {
    // tidy: reads a project's settings
    if !folder.has("manage.py") {
        return;
    }
    let is_settings = |path: &str| {
        has_word(path, "settings")
            && meaning::ends_in(path, "py")
            && !has_word(path, meaning::DEVELOPMENT)
    };
    let all: Vec<_> = folder.code().iter().filter(|(path, _)| is_settings(path)).collect();
    let production = all.iter().find(|(path, _)| has_word(path, meaning::PRODUCTION));
    if let Some((path, _)) = production {
        facts.set_env(
            path,
            "DJANGO_SETTINGS_MODULE",
            &path.trim_end_matches(".py").replace('/', "."),
        );
    } else if !["manage.py", "Dockerfile"]
        .iter()
        .any(|file| folder.mentions(file, &["DJANGO_SETTINGS_MODULE"]))
        && !facts.variables.contains("DJANGO_SETTINGS_MODULE")
        && let Some((path, _)) = all.iter().find(|(_, text)| text.contains("INSTALLED_APPS ="))
    {
        // Django cannot start unless something names its settings.
        let module = path.trim_end_matches(".py").trim_end_matches("/__init__");
        facts.set_env(path, "DJANGO_SETTINGS_MODULE", &module.replace('/', "."));
    }
    let reads_hosts = facts.variables.iter().any(|name| has_word(name, "hosts"));
    let mut hosts = all.iter().flat_map(|(path, text)| {
        text.lines()
            .filter(|line| line.trim_start().starts_with("ALLOWED_HOSTS"))
            .map(move |line| (path, line))
    });
    if let (Some((path, line)), Some(domain)) = (hosts.next_back(), facts.domains.first())
        && !(reads_hosts || line.contains('*') || line.contains(domain))
    {
        facts.warn(path, format!("no variable is known to set `ALLOWED_HOSTS`; unless it has {domain}, Django answers with 400"));
    }
    for (path, text) in &all {
        for line in text.lines() {
            let last_text = line.rsplit(['"', '\'']).nth(1).unwrap_or_default();
            if line.starts_with("MEDIA_ROOT")
                || (env_files::is_database_file(last_text)
                    && !has_word(last_text, "backends django"))
            {
                facts.add_data(path, last_text.rsplit(":///").next().unwrap_or_default());
            } else if line.trim_end() == "DEBUG = True" && production.is_none() {
                facts.warn(path, "`DEBUG = True` shows visitors your settings, and no variable turns it off; change it before you deploy");
            } else if line.starts_with("DEBUG")
                && let Some(name) =
                    line.split(['"', '\'']).nth(1).filter(|name| meaning::ends_in(name, "debug"))
            {
                // Python takes any text for true, unless the line parses it.
                let is_parsed =
                    line.contains("int(") || line.contains("env.bool") || line.contains("cast=");
                facts.set_env(
                    path,
                    name,
                    if is_parsed {
                        "0"
                    } else if line.contains("!=") {
                        "False"
                    } else {
                        ""
                    },
                );
            }
        }
    }
}

/// Adds a database if the dependencies have a driver for only that one.
fn databases(folder: &Folder<'_>, facts: &mut Facts) {
    // tidy: reads a project's manifests
    let schema = folder.named("schema.prisma").next();
    for file in schema.into_iter().chain(MANIFESTS.split(' ')) {
        let text = folder.statements(file);
        let lines = text.lines().filter(|line| {
            !line.ends_with("// indirect") && !has_word(line, "description keywords")
        });
        let text = lines.collect::<Vec<_>>().join("\n");
        let postgres =
            has_word(&text, "pg pgx pq postgres postgresql postgrex psycopg psycopg2 asyncpg");
        let mysql = has_word(&text, "mysql mysql2 mysqlclient pymysql mariadb myxql trilogy");
        let has_file = facts.data.iter().any(|path| env_files::is_database_file(path));
        if postgres != mysql
            && (!has_file || facts.variables.contains("DATABASE_URL"))
            && !has_word(&text, "sqlite sqlite3 rusqlite aiosqlite")
            && facts
                .variables
                .iter()
                .any(|name| has_word(name, "database db postgres mysql datasource pghost"))
        {
            facts.need(file, if postgres { Engine::Postgres } else { Engine::Mariadb });
        }
        if has_word(&text, "sidekiq bullmq rq") {
            facts.need(file, Engine::Redis);
            facts.variables.extend(has_word(&text, "rq").then(|| "RQ_REDIS_URL".to_owned()));
        }
        if has_word(&text, "sidekiq") && !folder.has("Procfile") && facts.commands.is_empty() {
            facts.add_command(file, "worker", "bundle exec sidekiq");
        }
    }
    for engine in facts.databases.clone() {
        let profiles = folder
            .below("src/main/resources")
            .filter_map(|path| path.split_once("/application-")?.1.split('.').next());
        for profile in profiles.filter(|name| Engine::named(name) == Some(engine)) {
            facts.set_env("src/main/resources", "SPRING_PROFILES_ACTIVE", profile);
        }
    }
}

/// Names the keys that are committed in settings, where no variable is known to replace them.
fn keys_in_settings(folder: &Folder<'_>, facts: &mut Facts) {
    // tidy: reads the project's settings files
    let is_settings = |path: &str| {
        has_word(path, "config configuration settings")
            && !has_word(path, "locales deploy")
            && !has_word(path, meaning::DEVELOPMENT)
    };
    for (path, text) in folder.code().iter().filter(|(path, _)| is_settings(path)) {
        let mut is_for_development = false;
        for line in text.lines() {
            // Flask has a class of settings for each mode.
            if line.starts_with(char::is_alphabetic) {
                is_for_development =
                    line.starts_with("class Test") || line.starts_with("class Dev");
            }
            let line = line.replace(": str =", " =").replace(": SecretStr =", " =");
            let Some((name, value)) = line.split_once([':', '=']) else { continue };
            let name = name.trim();
            let is_literal = value.trim_start().starts_with(['"', '\''])
                && value.len() > 12
                && !has_word(value, "env kernel");
            if is_literal
                && !is_for_development
                && meaning::is_usable(name)
                && meaning::is_random(&name.to_uppercase())
                && !facts.secrets.contains_key(&name.to_uppercase())
            {
                facts.warn(path, format!("`{name}` is public, and no variable is known to replace it; change it before you deploy, and check the mode there"));
            }
        }
    }
}

/// Adds the folders and databases that the application writes into its own folder.
pub fn read_ignored_data(folder: &Folder<'_>, facts: &mut Facts) {
    for line in folder.statements(".gitignore").lines() {
        let path = line.trim().trim_end_matches('*').trim_matches('/');
        let name = path.rsplit('/').next().unwrap_or(path);
        let has_code = folder.below(path).any(|file| {
            !file.contains("/.")
                && !is_one_of(file.rsplit('/').next().unwrap_or(file), PLACEHOLDERS)
        });
        // A list from a template names much that the project never writes.
        let is_used = || {
            folder.code().iter().any(|(_, text)| {
                ['"', '\'', '/'].iter().any(|start| text.contains(&format!("{start}{name}")))
            })
        };
        if (is_one_of(name, DATA_NAMES) || env_files::is_database_file(name))
            && !has_code
            // Such a path is a link to the data.
            && !facts.data.iter().any(|known| path.strip_prefix("public/") == Some(known))
            && !path.starts_with('!')
            && !has_word(path, "tmp test")
            && is_used()
        {
            facts.add_data(".gitignore", path);
        }
    }
}
