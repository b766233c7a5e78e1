//! What `init --host` reads from each kind of project.

use driver_project::Engine;

use crate::support::{Project, assert_has};

pub(crate) const IMAGE: (&str, &str) =
    ("Dockerfile", "FROM a\nWORKDIR /app\nCOPY . .\nARG P=3000\nEXPOSE 443 $P\nCMD serve\n");

/// The file and its notes have all of `wanted`, and none of `unwanted`.
#[track_caller]
pub(crate) fn assert_site(files: &[(&str, &str)], wanted: &[&str], unwanted: &[&str]) {
    let project = Project::new();
    project.write(files);
    let text = project.site();
    assert_has(&text, wanted);
    for part in unwanted {
        assert!(!text.contains(part), "`{part}` is in:\n{text}");
    }
}

#[test]
fn the_domain_goes_past_proxies_databases_and_tools() {
    let compose = "services:
  web: {image: nginx, ports: ['80:80'], volumes: ['./site.conf:/etc/nginx/conf.d/a.conf']}
  admin: {image: adminer, ports: ['8080:8080']}
  data: {image: 'postgres:17', ports: ['5432:5432']}
  shop: {build: ., depends_on: [admin], networks: {back: {aliases: [api]}}}
networks: {back: {internal: true}}";
    let files = [IMAGE, ("compose.yaml", compose), ("site.conf", "proxy_pass http://shop:3000;")];
    let wanted = [
        "[service.web]\ndomains",
        "http = 80 ",
        "http = 3000",
        "files = [\"site.conf\"]",
        "shop = \"started\"",
        "service_names = true",
        "aliases = [\"api\"]",
    ];
    assert_site(&files, &wanted, &["adminer", ":5432", "remove TLS"]);

    let project = Project::new();
    project.write(&[IMAGE, ("compose.yaml", &compose.replace("80:80'", "443:443'"))]);
    assert_has(&project.site(), &["http = 80 ", "remove TLS", "--web"]);
    let direct = project.site_with(|choices| choices.web = Some("shop".to_owned())).unwrap();
    assert_has(&direct, &["group = \"shop\"\ndomains", "left out the web server web"]);

    let tools =
        "services: {ui: {image: viewer, ports: ['127.0.0.1:81:80']}, db: {image: 'mysql:8'}}";
    assert_site(
        &[IMAGE, ("compose.yaml", tools)],
        &["http = 3000", "[group.mariadb]", "--from compose.yaml"],
        &["shape.image = \"viewer"],
    );
    let two = "services: {one: {build: ., ports: ['81:80']}, two: {build: ., ports: ['82:80']}}";
    assert_site(
        &[IMAGE, ("compose.yaml", two)],
        &["group = \"one\"", "and not two; ", "--web"],
        &[],
    );
}

#[test]
fn production_wins_over_development() {
    let base = (
        "compose.yaml",
        "services: {web: {build: {target: dev}, command: npm run dev, ports: ['3000'], environment: [DEBUG=true]}}",
    );
    let image = ("Dockerfile", "FROM a AS dev\nFROM a AS live\nCMD serve\nFROM live AS test");
    let over = ("compose.override.yaml", "services: {web: {command: laptop}}");
    assert_site(
        &[image, base, over],
        &["target = \"live\"", "DEBUG = \"false\""],
        &["boot.command"],
    );
    assert_site(
        &[image, base, over, ("compose.prod.yml", "services: {web: {command: live}}")],
        &["command = \"live\""],
        &["laptop"],
    );
}

#[test]
fn committed_passwords_are_replaced_everywhere_unless_data_has_them_or_no_client_is_given_them() {
    let compose = ("compose.yaml", "services:
  db:
    image: mariadb
    environment: {MYSQL_PASSWORD: hunter, MYSQL_ROOT_PASSWORD: '${ROOT_PASSWORD:-toor}'}
    healthcheck: {test: [CMD, mysqladmin, -phunter, ping]}
    volumes: ['./rows:/var/lib/mysql']
  cache: {image: redis, command: [redis-server, --requirepass, cached]}
  web: {build: ., ports: ['3000'], env_file: .env, environment: {DB_PASS: hunter, JWT_SECRET: signed}}");
    let example = (
        ".env.example",
        "URL=mysql://a:hunter@db/a\nQUEUE=redis://:cached@cache\nSTRIPE_SECRET_KEY=sk_sample",
    );
    let generated = "generated JWT_SECRET, MYSQL_PASSWORD, REDIS_PASSWORD, ROOT_PASSWORD (";
    let public = ["hunter", "toor", "cached", "signed", "sk_sample"];
    assert_site(
        &[IMAGE, compose, example],
        &[generated, "DB_PASS = \"env:MYSQL_PASSWORD\"", "if you use them: STRIPE_SECRET_KEY"],
        &public,
    );
    assert_site(
        &[IMAGE, compose, ("rows/ibdata1", "x")],
        &["because ./rows may depend"],
        &["generated JWT", "hunter"],
    );
    let in_code =
        "services: {web: {build: .}, db: {image: mariadb, environment: {MYSQL_PASSWORD: hunter}}}";
    assert_site(&[IMAGE, ("compose.yaml", in_code)], &["\"hunter\"", "stays as committed"], &[]);
}

#[test]
fn kamal_fly_and_heroku_say_what_the_dockerfile_lacks() {
    let kamal = "<% x = 1 %>\nservers: {job: {cmd: work}}\nproxy: {app_port: 81}\nvolumes: ['s:/app/storage']\n\
                 env:\n  secret: [SECRET_KEY_BASE, SMTP_USER]\n  clear:\n    A: <%= ENV['A'] %>\n    B: 2";
    let wanted = [
        "http = 81",
        "storage:/app/storage",
        "\"work\"",
        "B = \"2\"",
        "A is computed",
        "generated SECRET_KEY_BASE",
        "missing: SMTP_USER",
    ];
    assert_site(&[IMAGE, ("config/deploy.yml", kamal)], &wanted, &[]);
    let fly = "deploy.release_command = 'migrate'\nmounts.destination = '/data'\nhttp_service.internal_port = 82\nenv.PHX_HOST = 'a.fly.dev'";
    assert_site(
        &[IMAGE, ("fly.toml", fly)],
        &["http = 82", "data:/data", "[group.release]", "PHX_HOST = \"shop.test\""],
        &[],
    );
    assert_site(&[IMAGE, ("fly.toml", "[mounts")], &["fly.toml: nothing was taken"], &[]);
    let heroku = r#"{"addons": ["heroku-redis", {"plan": "heroku-postgresql"}], "env": {"SEAL": {"generator": "secret"}}}"#;
    assert_site(
        &[IMAGE, ("app.json", heroku)],
        &["@postgres:5432/app", "@redis:6379/0", "REDIS_PASSWORD, SEAL ("],
        &[],
    );
}

#[test]
fn secrets_are_generated_once_and_never_beside_a_database_elsewhere() {
    let example = (
        ".env.example",
        "DATABASE_URL=postgresql+psycopg://a:b@localhost/a\nSECRET_KEY=sample\nAPP_URL=http://localhost:3000",
    );
    let wanted = [
        "postgresql+psycopg://app:",
        "https://shop.test",
        "generated POSTGRES_PASSWORD, SECRET_KEY (",
    ];
    assert_site(&[IMAGE, example, (".env", example.1)], &wanted, &["a:b@"]);
    assert_site(
        &[IMAGE, example, (".env", "SECRET_KEY=own")],
        &["generated POSTGRES_PASSWORD ("],
        &[],
    );
    assert_site(
        &[IMAGE, example, ("cluster.env", "SECRET_KEY=earlier")],
        &["generated POSTGRES_PASSWORD ("],
        &[],
    );
    let far = (".env", "DATABASE_URL=postgres://a:own@db.far.test/a");
    assert_site(&[IMAGE, example, far], &["missing: SECRET_KEY;"], &["[group.postgres]"]);
    assert_site(
        &[IMAGE, (".env.example", "DATABASE_URL=file:./dev.db")],
        &["file:{volume:sqlite}/dev.db"],
        &[],
    );
}

#[test]
fn each_language_is_built_and_runs_in_production_mode() {
    let package = (
        "package.json",
        r#"{"scripts": {"build": "tsc", "start": "node out", "db:migrate": "knex"}}"#,
    );
    for (lock, manager) in [
        ("package-lock.json", "npm"),
        ("pnpm-lock.yaml", "pnpm"),
        ("yarn.lock", "yarn"),
        ("bun.lock", "bun"),
    ] {
        let start = format!("\"{manager} run start\"");
        assert_site(
            &[package, (lock, "")],
            &[
                &start,
                "run build",
                "run db:migrate",
                "NODE_ENV = \"production\"",
                "setup_env = \"*\"",
                "\"nodejs\"",
            ],
            &[],
        );
    }
    let rows: [(&[_], &[_]); 6] = [
        (
            &[("package.json", r#"{"scripts": {"start": "vite"}, "dependencies": {"vite": "5"}}"#)],
            &["serve-files dist --fallback index.html"],
        ),
        (&[("public/index.html", "")], &["serve-files public"]),
        (
            &[("requirements.txt", "fastapi"), ("shop/main.py", "api = FastAPI()")],
            &["uvicorn shop.main:api", "pip install uvicorn"],
        ),
        (
            &[
                ("Gemfile", ""),
                ("config/application.rb", ""),
                ("config/database.yml", "production:\n  database: storage/a.sqlite3"),
            ],
            &["RAILS_ENV", "{attempt}.pid", "storage:storage", "db:prepare"],
        ),
        (
            &[("go.mod", ""), ("cmd/tool/a.go", "package main"), ("cmd/web/a.go", "package main")],
            &["bin/server ./cmd/web", "listens on $PORT; the first `up`"],
        ),
        (&[("Procfile", "web: serve --pid=run/web.pid")], &["run/web-{attempt}.pid"]),
    ];
    for (files, wanted) in rows {
        assert_site(files, wanted, &[]);
    }
}

#[test]
fn each_installer_gets_the_files_that_it_reads() {
    let rows: [(&[_], _); 6] = [
        (
            &[
                ("requirements.txt", "-r sub/a.txt\r\n"),
                ("sub/a.txt", "-c b.txt\n-r a.txt"),
                ("sub/b.txt", ""),
            ],
            r#"["requirements.txt", "sub/a.txt", "sub/b.txt"]"#,
        ),
        (&[("requirements.txt", "-e .")], r#"["."]"#),
        (&[("uv.lock", ""), ("pyproject.toml", "")], r#"["pyproject.toml", "uv.lock"]"#),
        (
            &[("package.json", "{}"), (".npmrc", ""), (".gitignore", ".npmrc")],
            r#"["package.json"]"#,
        ),
        (&[("package.json", r#"{"workspaces": ["*"]}"#)], r#"["."]"#),
        (&[("Gemfile", ""), ("Gemfile.lock", "")], r#"["Gemfile", "Gemfile.lock"]"#),
    ];
    for (files, inputs) in rows {
        assert_site(
            &[files, &[("Procfile", "web: serve")]].concat(),
            &[&format!("inputs = {inputs}")],
            &[],
        );
    }
}

#[test]
fn a_database_joins_a_file_in_any_style_and_takes_no_url_or_volume() {
    let head = "run = 'a'\n# mine\n[provider.own]\nkind = 'ssh'\nhosts = ['me@a.test', 'me@b.test']\n[group.web]\nprovider = 'own'\n";
    let styles = [
        "boot.command = 'a'",
        "boot = { command = 'a', env = { A = '1' } }",
        "boot = { command = 'a' }",
        "[group.web.boot]\ncommand = 'a'\n[group.web.boot.env]",
    ];
    for (style, engine) in
        styles.into_iter().zip([Engine::Postgres, Engine::Mariadb, Engine::Redis, Engine::Postgres])
    {
        let text = Project::new().with(&format!("{head}{style}"), engine).unwrap();
        assert_has(
            &text,
            &[
                "# mine",
                &format!("@{{service:{}}}/", engine.name()),
                "\"ready\"",
                "host = \"b.test\"",
            ],
        );
    }
    let with = |more: &str| {
        Project::new().with(&format!("{head}boot.command = 'a'\n{more}"), Engine::Postgres)
    };
    assert_has(
        &with("boot.env.DATABASE_URL = 'old'").unwrap(),
        &["'old'", "is set already, and stays"],
    );
    assert!(with("[volume.postgres]").is_err());
}

#[test]
fn an_sqlite_file_keeps_its_volume_beside_a_database_server() {
    let server = ("app.json", r#"{"addons": ["heroku-postgresql"]}"#);
    let django = ("manage.py", "import django");
    let settings = ("a/settings.py", "NAME = DIR / 'notes.db'");
    let procfile = ("Procfile", "web: serve");
    assert_site(
        &[server, django, settings, procfile],
        &[":notes.db\"", "access = \"shared\"", "[group.postgres]"],
        &[],
    );
    assert_site(&[django, settings, IMAGE], &[":/app/notes.db:file"], &[]);
    let named = (".env.example", "DB_NAME=notes.db");
    assert_site(&[server, named, procfile], &["{volume:sqlite}/notes.db", "[group.postgres]"], &[]);

    // With the name of the new database, this program would make an SQLite file outside its volume.
    let default = ("a/settings.py", "NAME = getenv('DB_NAME', 'notes.db')");
    assert_site(&[server, django, default, procfile], &[":notes.db\""], &["DB_NAME ="]);
}

#[test]
fn node_is_not_installed_for_the_tools_of_developers() {
    let python = ("requirements.txt", "");
    let procfile = ("Procfile", "web: serve");
    let linter = ("package.json", r#"{"devDependencies": {"eslint": "9"}}"#);
    let bundler = ("package.json", r#"{"scripts": {"build": "vite build"}}"#);
    assert_site(&[python, procfile, linter], &[], &["npm"]);
    assert_site(&[python, procfile, bundler], &["npm install"], &["NODE_ENV"]);
    assert_site(&[procfile, linter], &["npm install"], &[]);
}

#[test]
fn django_gets_its_settings_if_nothing_names_them() {
    let procfile = ("Procfile", "web: serve");
    let settings = ("shop/settings/base.py", "INSTALLED_APPS = []");
    let module = ["DJANGO_SETTINGS_MODULE = \"shop.settings.base\""];
    assert_site(&[procfile, settings, ("manage.py", "import django")], &module, &[]);
    let named = ("manage.py", "setdefault('DJANGO_SETTINGS_MODULE', 'shop.live')");
    assert_site(&[procfile, settings, named], &[], &module);
}

#[test]
fn yarn_1_on_the_server_does_not_install_for_a_newer_one() {
    let files = [("package.json", "{}"), ("yarn.lock", "__metadata:"), ("server.js", "")];
    assert_site(
        &files,
        &["env yarn --version", "grep -v '^1[.]' || (npm install", "cli-dist@4"],
        &["command -v yarn"],
    );
}

#[test]
fn gunicorn_listens_on_loopback_unless_the_project_chooses() {
    let procfile = ("Procfile", "web: sh start.sh");
    let script = ("start.sh", "#!/bin/sh\ngunicorn shop:app");
    let option = ["GUNICORN_CMD_ARGS = \"--bind=127.0.0.1:{port}\""];
    assert_site(&[procfile, script], &option, &[]);
    assert_site(&[procfile, script, (".env", "GUNICORN_CMD_ARGS=-w2")], &[], &option);
    assert_site(&[("Procfile", "web: gunicorn -b :8000 shop:app")], &[], &option);
}

#[test]
fn static_files_of_django_are_collected() {
    let files = [
        ("manage.py", "import django"),
        ("requirements.txt", ""),
        ("Procfile", "web: serve"),
        ("shop/settings.py", "STATIC_ROOT = 'static'\nMEDIA_ROOT = 'media'"),
    ];
    assert_site(&files, &["serves no uploads", "collectstatic", "media:media"], &[]);
}

#[test]
fn workers_migrations_and_data_survive_the_usual_detours() {
    let program = ("Dockerfile", "FROM a\nEXPOSE 80\nENTRYPOINT [\"./boot\"]");
    assert_site(
        &[program, ("Procfile", "web: a\nworker: b")],
        &["entrypoint = false\nboot.command = \"b\"", "that no file declares; `up` lists"],
        &["\"a\""],
    );
    assert_site(
        &[IMAGE, ("Gemfile", "gem 'sidekiq'")],
        &["bundle exec sidekiq", "[group.redis]"],
        &[],
    );
    let django = ("manage.py", "import django");
    let compose = "services: {app: {build: .}, front: {image: nginx, ports: ['80'], depends_on: [app], volumes: ['./a.conf:/a.conf']}}";
    assert_site(
        &[IMAGE, django, ("compose.yaml", compose), ("a.conf", "alias /static;")],
        &["manage.py migrate", "group = \"front\""],
        &[],
    );
    let settings =
        ("a/settings.py", "NAME = DIR / 'a.sqlite'\nHOST = env('DB_HOST')\nALLOWED_HOSTS = []");
    let files = [django, settings, ("requirements.txt", "psycopg"), ("Procfile", "web: a")];
    assert_site(&files, &[":a.sqlite\"", "DB_HOST ="], &[]);
}

#[test]
fn compose_on_a_host_keeps_servers_running_and_runs_apart() {
    let compose = "services:
  web: {build: ., environment: {MAIL_PASSWORD: ''}}
  front: {image: nginx, ports: ['80'], depends_on: [web], volumes: ['./a.conf:/a.conf']}
  worker: {build: ., command: celery -A shop, network_mode: host}
  seed: {image: postgres, command: psql -f rows}
  db: {image: postgres, volumes: ['rows:/var/lib/postgresql']}
volumes: {rows: {}}";
    let project = Project::new();
    project.write(&[
        IMAGE,
        ("compose.yaml", compose),
        ("a.conf", "alias /a; proxy_pass http://web:7000;"),
    ]);
    let text = project.site();
    assert_has(
        &text,
        &["http = 3000", "${MAIL_PASSWORD:-}", "worker uses the server's own network"],
    );
    for (part, count) in
        [("restart.when =", 1), ("startup.http", 2), ("max_errors", 0), ("\nname =", 0)]
    {
        assert_eq!(text.matches(part).count(), count, "`{part}` in:\n{text}");
    }
}

#[test]
fn compose_gets_the_keys_mode_and_data_that_the_code_asks_for() {
    let settings = "SECRET_KEY = os.environ.get(\n    'SECRET_KEY', 'a')\nDEBUG = bool(os.getenv('DEBUG'))\n\
                    P = os.getenv('DB_PASSWORD')\nMEDIA_ROOT = 'uploads'";
    let compose = "services:
  web: {build: ., ports: ['80'], env_file: .env, environment: {DEBUG: 0}, volumes: ['.:/app']}
  db: {image: postgres, environment: {POSTGRES_PASSWORD: '${DB_PASSWORD}'}}";
    let with = |compose| {
        [
            IMAGE,
            ("manage.py", "import django"),
            ("a/settings.py", settings),
            ("compose.yaml", compose),
        ]
    };
    let wanted = [
        "generated DB_PASSWORD, SECRET_KEY",
        "cluster.env\", format",
        "DEBUG = \"\"",
        ":/app/uploads",
    ];
    assert_site(&with(compose), &wanted, &[]);
    assert_site(
        &with(&compose.replace(".:/app", "/srv/shop:/data")),
        &["because /srv/shop may depend"],
        &[],
    );
}

#[test]
fn database_that_replaces_sqlite_is_said_to_start_empty() {
    let project = Project::new();
    project.write(&[("manage.py", "import django"), ("a/settings.py", "NAME = DIR / 'a.sqlite'")]);
    let file = "version = 2\nrun = 'a'\n[group.web]\nboot.command = 'a'";
    assert_has(&project.with(file, Engine::Postgres).unwrap(), &["starts empty"]);
}

#[test]
fn script_is_not_taken_for_a_server() {
    let importer = ("x/Dockerfile", "FROM postgres\nCMD psql -f rows");
    for script in [
        "{build: x}",
        "{extends: web, command: a}",
        "{build: ., command: node server/a.js --server db}",
    ] {
        let compose = format!("services: {{web: {{build: ., expose: [80]}}, load: {script}}}");
        assert_site(&[IMAGE, importer, ("compose.yaml", &compose)], &["when they fail: load"], &[]);
    }
}

#[test]
fn nothing_is_opened_or_left_out_without_a_word() {
    let compose = (
        "compose.yaml",
        "services:
  web: {build: ., volumes: ['files:/app/out']}
  maildev: {build: mail, ports: ['1080']}
  front: {image: nginx, ports: ['80'], volumes: ['./a.conf:/a.conf', 'files:/static']}",
    );
    let files = [IMAGE, compose, ("mail/Dockerfile", "FROM node"), ("a.conf", "return 403;")];
    let wanted = ["files_from = \"web\"", "[group.front]", "left out the tool maildev"];
    assert_site(&files, &wanted, &[]);
    let worker = "services: {worker: {build: ., profiles: [a]}}";
    assert_site(&[IMAGE, ("compose.yaml", worker)], &["seems to be a worker"], &[]);
    assert_site(&[IMAGE, ("docker/compose.yaml", worker)], &["seems to be a worker"], &[]);
    let files = [IMAGE, (".env", "JWT_SECRET=a"), ("env-example-sql", "JWT_SECRET=a")];
    assert_site(&files, &["generated JWT_SECRET"], &[]);
}

#[test]
fn postgres_writes_to_its_volume_in_every_version() {
    let rows = [
        ("image: postgres", "/var/lib/postgresql/data", Some("/var/lib/postgresql/data")),
        ("image: 'postgres:18'", "/var/lib/postgresql/data/", Some("/var/lib/postgresql/data")),
        ("image: 'postgres:18-alpine'", "/var/lib/postgresql", None),
        ("image: 'postgres:16.4'", "/var/lib/postgresql", Some("/var/lib/postgresql/pgdata")),
        ("image: postgres, environment: [PGDATA=/a]", "/var/lib/postgresql/data", Some("/a")),
    ];
    for (keys, path, data) in rows {
        let db = format!("db: {{{keys}, volumes: ['rows:{path}']}}");
        let compose = format!("services: {{web: {{build: .}}, {db}}}");
        let files = [IMAGE, ("compose.yaml", &compose)];
        match data {
            Some(data) => assert_site(&files, &[&format!("PGDATA = \"{data}\"")], &[]),
            None => assert_site(&files, &[], &["PGDATA"]),
        }
    }

    let driver = ("requirements.txt", "psycopg");
    assert_site(&[IMAGE, driver], &["PGDATA = \"/var/lib/postgresql/data\""], &[]);
}
