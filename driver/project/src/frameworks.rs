//! The conventions of frameworks and libraries. Each holds for every project that uses one, but a
//! project can override it, so each gives a guess.

use std::path::Path;

use serde_json::Value;

use self::{
    Convention::{Data, Key, Migration, Needs, Reads, Set, Settings, Trust, Worker},
    Sign::{File, Language, Package},
};
use crate::{
    Basis::Guessed,
    Engine, Facts, Folder, RELEASE, Secret, WEB, check, django,
    dockerfile::Dockerfile,
    env_files, languages,
    meaning::{self, has_word, is_one_of},
    python,
};

/// How a project shows that it uses a framework. Each text is a list of alternatives.
#[derive(Clone, Copy)]
enum Sign {
    File(&'static str),
    /// The manifest of the project's main language.
    Language(&'static str),
    /// A dependency with this name, or with this name and a suffix.
    Package(&'static str),
}

enum Convention {
    /// Variables for production.
    Set(&'static str),
    /// Variables that make its server believe the gateway's `X-Forwarded-*` headers.
    Trust(&'static str),
    /// A secret that only has to be random.
    Key(&'static str),
    Data(&'static str),
    Migration(&'static str),
    /// Variables that it reads without the project naming them.
    Reads(&'static str),
    /// Files that name the project's own variables.
    Settings(&'static str),
    Needs(Engine),
    /// The command of a worker, for a project that lists no processes.
    Worker(&'static str),
}

const RAILS: Sign = File("config/application.rb");
const LARAVEL: Sign = File("artisan");
const SPRING: Sign = Package("spring-boot");
const PYTHON: &str = "pyproject.toml requirements.txt Pipfile setup.py manage.py";
/// Gunicorn and Uvicorn otherwise trust only a proxy on 127.0.0.1.
pub const TRUST_OF_PYTHON: &str = "FORWARDED_ALLOW_IPS=*";

const CONVENTIONS: &[(Sign, Convention)] = &[
    (RAILS, Set("RAILS_ENV=production RAILS_LOG_TO_STDOUT=1 RAILS_SERVE_STATIC_FILES=1")),
    (RAILS, Key("SECRET_KEY_BASE")),
    (File("config/storage.yml"), Data("storage")),
    (File("config/database.yml"), Settings("config/database.yml")),
    (File("config/database.yml"), Migration("bundle exec rails db:prepare")),
    (File("config.ru"), Set("RACK_ENV=production")),
    (Package("sidekiq bullmq rq"), Needs(Engine::Redis)),
    (Package("rq"), Reads("RQ_REDIS_URL")),
    (Package("sidekiq"), Worker("bundle exec sidekiq")),
    (Language(PYTHON), Trust(TRUST_OF_PYTHON)),
    (Package("gunicorn uvicorn"), Trust(TRUST_OF_PYTHON)),
    (File("manage.py"), Migration("python manage.py migrate --noinput")),
    (Package("flask"), Key("SECRET_KEY")),
    (Package("flask"), Settings("config.py app/config.py")),
    (File("scripts/prestart.sh"), Migration("bash scripts/prestart.sh")),
    (File("migrations/alembic.ini"), Migration("flask db upgrade")),
    (File("alembic.ini"), Migration("alembic upgrade head")),
    (Language("package.json"), Set("NODE_ENV=production")),
    (File("prisma/schema.prisma"), Settings("prisma/schema.prisma")),
    (Package("next-auth"), Trust("AUTH_TRUST_HOST=true")),
    (Package("gin-gonic"), Set("GIN_MODE=release")),
    (Package("phoenix"), Set("PHX_SERVER=true")),
    (Package("phoenix"), Settings("config/runtime.exs config/releases.exs")),
    (LARAVEL, Set("APP_ENV=production APP_DEBUG=false LOG_CHANNEL=stderr")),
    (LARAVEL, Key("APP_KEY")),
    (LARAVEL, Data("storage/app")),
    (LARAVEL, Reads("DB_CONNECTION DB_HOST DB_PORT DB_DATABASE DB_USERNAME DB_PASSWORD")),
    (LARAVEL, Migration("php artisan migrate --force")),
    (File("symfony.lock"), Set("APP_ENV=prod")),
    (File("symfony.lock"), Key("APP_SECRET")),
    (File("symfony.lock"), Trust("SYMFONY_TRUSTED_PROXIES=REMOTE_ADDR")),
    (SPRING, Reads("SPRING_DATASOURCE_URL SPRING_DATASOURCE_USERNAME SPRING_DATASOURCE_PASSWORD")),
    (SPRING, Trust("SERVER_FORWARD_HEADERS_STRATEGY=native")),
    (Package("aspnet"), Trust("ASPNETCORE_FORWARDEDHEADERS_ENABLED=true")),
];

/// The base images and programs of a Dockerfile that count as dependencies.
const PROGRAMS: &str = "aspnet gunicorn uvicorn";
const POSTGRES_DRIVERS: &str = "pg pgx pq postgres postgresql postgrex psycopg psycopg2 asyncpg";
const MYSQL_DRIVERS: &str = "mysql mysql2 mysqlclient pymysql mariadb myxql trilogy";
const MONGO_DRIVERS: &str = "mongoose mongodb pymongo mongoengine mongoid mongo-driver";
const SQLITE_DRIVERS: &str =
    "sqlite sqlite3 rusqlite aiosqlite better-sqlite3 go-sqlite3 ecto_sqlite3";

/// The names in the project's manifests, each with a dash at its end, and with its file.
pub(crate) struct Dependencies(Vec<(String, String)>);

impl Dependencies {
    pub(crate) fn read(folder: &Folder) -> Self {
        let others = [languages::MANIFESTS, languages::UNSUPPORTED, "prisma/schema.prisma"];
        let others = others.iter().flat_map(|list| list.split(' ')).map(str::to_owned);
        let members = folder.named("Cargo.toml").map(str::to_owned);
        let mut all = Vec::new();
        for file in python::requirements(folder).into_iter().chain(others).chain(members) {
            let mut text = folder.statements(&file).to_lowercase();
            if let Ok(manifest) = text.parse::<Value>() {
                text = format!("{} {}", manifest["dependencies"], manifest["require"]);
            }
            for line in text.lines().filter(|it| !has_word(it, "indirect description keywords")) {
                let names = line.split(|c: char| !c.is_alphanumeric() && !"-_".contains(c));
                all.extend(names.map(|name| (format!("{name}-"), file.clone())));
            }
        }
        Self(all)
    }

    /// The file that has one of `names`.
    pub(crate) fn find(&self, names: &str) -> Option<&str> {
        let prefixes: Vec<_> = names.split(' ').map(|name| format!("{name}-")).collect();
        let found = self.0.iter().find(|(name, _)| prefixes.iter().any(|it| name.starts_with(it)));
        found.map(|(_, file)| file.as_str())
    }
}

/// Adds the guesses. `scripts` start the project, which runs in `image` if it has one.
pub fn read(folder: &Folder, image: Option<&Dockerfile>, scripts: &str, facts: &mut Facts) {
    env_files::read(folder, facts);
    let mut dependencies = Dependencies::read(folder);
    if let Some(file) = image {
        let programs = format!("{} {scripts}", file.stage().base);
        let used = PROGRAMS.split(' ').filter(|name| has_word(&programs, name));
        dependencies.0.extend(used.map(|name| (format!("{name}-"), file.path.clone())));
    }

    let is_copied = |file| image.is_none_or(|it| it.copies(&Path::new(&folder.within).join(file)));
    let has_workers = facts.commands.iter().any(|(name, _)| name != WEB && name != RELEASE);
    let lists_processes = facts.is_stack || has_workers || folder.has("Procfile");
    for (sign, convention) in CONVENTIONS {
        let file = match *sign {
            File(path) => folder.has(path).then_some(path),
            Language(names) => languages::manifest(folder).filter(|file| is_one_of(file, names)),
            Package(names) => dependencies.find(names),
        };
        let Some(file) = file else { continue };
        match *convention {
            Set(variables) => set(file, variables, facts),
            Trust(variables) => trust(file, variables, facts),
            Key(name) => facts.add_secret(name, Secret::Random),
            Data(path) => facts.add_data(Guessed(file), path),
            Migration(line) if is_copied(file) && !migrates(scripts) => {
                facts.add_command(Guessed(file), RELEASE, line);
            }
            Reads(names) => facts.variables.extend(names.split(' ').map(str::to_owned)),
            Settings(paths) => paths.split(' ').for_each(|path| read_settings(folder, path, facts)),
            Worker(line) if !lists_processes => facts.add_command(Guessed(file), "worker", line),
            Needs(engine) => facts.need(Guessed(file), engine),
            Migration(_) | Worker(_) => {}
        }
    }

    rails(folder, facts);
    databases(&dependencies, facts);
    django::read(folder, scripts, facts);
    if let (Some(image), Some(file)) = (image, folder.first("manage.py"))
        && !has_word(&format!("{} {scripts}", image.text), "collectstatic")
    {
        facts.warn(file, "the image does not seem to run `collectstatic`, so its static files may be missing; add that to the Dockerfile");
    }
    if facts.has_server() && !migrates(scripts) && facts.command(RELEASE).is_none() {
        let how = "no migration is known, so the program must create its own tables, or else needs a `release` job";
        facts.guess(RELEASE, check::MIGRATION, how);
    }
}

fn set(file: &str, variables: &str, facts: &mut Facts) {
    for (name, value) in variables.split(' ').filter_map(|pair| pair.split_once('=')) {
        facts.set_env(Guessed(file), name, value);
    }
}

/// Only the gateway can reach a container. A process gets its requests from 127.0.0.1.
pub fn trust(file: &str, variables: &str, facts: &mut Facts) {
    if facts.is_image && !facts.has_public_port && !facts.domains.is_empty() {
        set(file, variables, facts);
    }
}

/// True if `scripts` seem to migrate the database.
pub fn migrates(scripts: &str) -> bool {
    has_word(scripts, "migrate migration migrations prepare alembic prestart upgrade")
}

/// Reads the variables that a framework's settings name, as in `env("NAME")` or `${NAME}`.
pub(crate) fn read_settings(folder: &Folder, file: &str, facts: &mut Facts) {
    let text = folder.statements(file);
    let names = text.split(['"', '\'', '{', '}']).filter(|name| !name.contains(char::is_lowercase));
    for name in names.filter(|name| meaning::is_usable(name) && name.contains(['_', 'P'])) {
        facts.variables.insert(name.to_owned());
        if meaning::is_signing_key(name) {
            facts.add_secret(name, Secret::Random);
        } else if (name == "PHX_HOST" || meaning::ends_in(name, "hosts origins"))
            && let Some(value) = meaning::for_production(name, "", &facts.domains)
        {
            facts.set_env(Guessed(file), name, &value);
        }
    }
}

fn rails(folder: &Folder, facts: &mut Facts) {
    // tidy: reads the settings of Rails
    const DATABASES: &str = "config/database.yml";
    if let Some(key) = folder.first("config/credentials/production.key config/master.key") {
        // The credentials have their own.
        facts.secrets.remove("SECRET_KEY_BASE");
        let path = format!("{}/{key}", folder.within).trim_start_matches("./").to_owned();
        facts.add_secret("RAILS_MASTER_KEY", Secret::File(path));
    } else if folder.has("config/credentials.yml.enc") {
        facts.add_secret("RAILS_MASTER_KEY", Secret::Optional);
    }

    let text = format!("\n{}", folder.statements(DATABASES));
    let production = text.split_once("\nproduction:").map_or("", |(_, rest)| rest);
    let production = production.lines().take_while(|line| !line.starts_with(char::is_alphabetic));
    let words = production.clone().flat_map(|line| line.split([' ', '"', '\'']));
    for file in words.filter(|word| env_files::is_database_file(word)) {
        facts.provided.push(Engine::Postgres);
        let path = if file.starts_with("storage/") { "storage" } else { file };
        facts.add_data(Guessed(DATABASES), path);
    }
    let adapter = production.chain(text.lines()).find_map(|it| it.trim().strip_prefix("adapter: "));
    if let Some(engine) = adapter.and_then(Engine::named) {
        facts.need(Guessed(DATABASES), engine);
        let scheme = adapter.filter(|name| meaning::is_usable(name));
        facts.schemes.extend(scheme.map(|name| ("DATABASE_URL".to_owned(), name.to_owned())));
    }
}

/// Adds a database if the dependencies have a driver for only that one.
fn databases(dependencies: &Dependencies, facts: &mut Facts) {
    // tidy: reads a project's manifests
    let drivers = [POSTGRES_DRIVERS, MYSQL_DRIVERS, MONGO_DRIVERS, SQLITE_DRIVERS];
    let mut drivers = drivers.map(|names| dependencies.find(names));
    // SQLite needs no driver in Python.
    if drivers == [None; 4] {
        drivers[3] = dependencies.find("sqlalchemy flask-sqlalchemy sqlmodel peewee");
    }
    let address = facts.variables.iter().find(|name| has_word(name, "mongo mongodb"));
    let address = address.map_or("its variable", String::as_str);

    let (file, warning) = match drivers {
        [None, None, Some(file), _] if !facts.is_stack => (file, format!("it needs MongoDB, which `init` cannot add; add a group for it, or set {address} in {}", facts.secrets_file)),
        _ if facts.has(Engine::Postgres) => return,
        [Some(file), None, _, None] => return facts.need(Guessed(file), Engine::Postgres),
        [None, Some(file), _, None] => return facts.need(Guessed(file), Engine::Mariadb),
        [.., Some(file)] if facts.data.is_empty() => (file, "it can use SQLite, but no file says where its database is; put that path in `boot.volumes`".to_owned()),
        [Some(file), Some(_), _, None] => (file, "it has drivers for several databases, so none was added; choose one with `levelhead init --with postgres` or `mariadb`".to_owned()),
        _ => return,
    };
    facts.warn(file, warning);
}
