//! `init --host` merges what a project declares, marks what it guesses, and names what it leaves out.

use crate::{
    projects::{IMAGE, assert_site},
    support::{Project, assert_has},
};

const PUBLISHED: (&str, &str) = (
    "compose.yaml",
    "services: {web: {image: acme/front, ports: ['80:3000'], volumes: ['store:/store']}}\nvolumes: {store: }",
);
const PROCFILE: (&str, &str) = ("Procfile", "web: serve $PORT");

fn project(files: &[(&str, &str)]) -> Project {
    let project = Project::new();
    project.write(files);
    project
}

#[test]
fn a_guess_is_a_comment_with_its_check_and_a_declaration_is_not() {
    let check = "# Guess: Dockerfile: port 8080; the first `up` names the real port";
    assert_site(&[("Dockerfile", "FROM a\nCMD serve")], &[check], &["no data is known"]);
    assert_site(&[IMAGE], &["Dockerfile: the build, port 3000"], &["Guess: Dockerfile"]);
}

#[test]
fn volumes_of_compose_survive_whichever_file_builds() {
    assert_site(&[IMAGE, PUBLISHED], &["store:/store"], &[]);
    let text = project(&[IMAGE, PUBLISHED]).site_from(&["Dockerfile"]).unwrap();
    assert_has(&text, &["store:/store"]);
    assert_site(&[IMAGE, PUBLISHED, ("fly.toml", "app = 'a'")], &["store:/store"], &[]);
    assert_site(&[PROCFILE, PUBLISHED], &["left out, with its data in /store"], &[]);
}

#[test]
fn a_published_image_in_place_of_the_checkout_is_named() {
    assert_site(&[PUBLISHED, ("pom.xml", "")], &["runs the published image acme/front"], &[]);
}

#[test]
fn required_variables_of_heroku_survive_beside_compose() {
    let heroku = ("app.json", r#"{"env": {"MAIL_FROM": {}, "THEME": {"required": false}}}"#);
    assert_site(&[IMAGE, PUBLISHED, heroku], &["missing: MAIL_FROM;", "env:MAIL_FROM"], &[]);
}

#[test]
fn the_mode_of_the_image_wins_and_is_never_changed_at_run_time_only() {
    let image = ("Dockerfile", "FROM a\nENV DJANGO_SETTINGS_MODULE=a.live\nEXPOSE 80");
    let compose = "services: {web: {build: ., environment: [DJANGO_SETTINGS_MODULE=a.local]}}";
    assert_site(&[image, ("compose.yaml", compose)], &["MODULE = \"a.live\""], &["\"a.local"]);
    assert_site(&[IMAGE, ("compose.yaml", compose)], &["seems to be for development"], &[]);

    let files = [IMAGE, ("manage.py", ""), ("a/settings/production.py", "")];
    assert_site(&files, &["add `ENV DJANGO_SETTINGS_MODULE=a.settings.production`"], &["MODULE ="]);
}

#[test]
fn unused_files_and_keys_are_listed() {
    let files = [
        IMAGE,
        ("fly.toml", "app = 'a'\nvm.size = 'b'\nbuild.buildpacks = ['c']"),
        ("app.json", r#"{"name": "a", "buildpacks": []}"#),
        ("render.yaml", "services:\n- type: web"),
        ("compose.mysql.yaml", "services:"),
    ];
    let wanted = ["keys build.buildpacks vm", "keys buildpacks", "not used, nor render.yaml"];
    assert_site(&files, &wanted, &[]);
}

#[test]
fn a_compose_file_counts_as_an_example_or_in_a_subfolder() {
    assert_site(
        &[IMAGE, ("compose.example.yaml", "services:\n  shop: {build: .}")],
        &["group.shop"],
        &[],
    );
    let nested = ("docker/compose.yaml", "services:\n  shop: {build: ..}");
    assert_site(&[IMAGE, nested], &["group.shop", "http = 3000"], &[]);
}

#[test]
fn requirements_are_read_with_their_includes_and_in_utf_16() {
    let files = [PROCFILE, ("requirements.txt", "-r a/b.txt"), ("a/b.txt", "psycopg2-binary")];
    assert_site(&files, &["DATABASE_URL"], &["libpq-dev"]);

    for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
        let project = project(&[PROCFILE]);
        let text: Vec<_> = "\u{feff}psycopg==3\r\n".encode_utf16().flat_map(bytes).collect();
        project.write_bytes("requirements.txt", &text);
        assert_has(&project.site(), &["[group.postgres]"]);
    }
}

#[test]
fn an_application_in_a_subfolder_is_found_or_named() {
    let project = project(&[
        ("api/requirements.txt", "flask"),
        ("api/app.py", "app = Flask(__name__)"),
        ("admin/package.json", r#"{"scripts": {"start": "node a"}}"#),
    ]);
    assert_has(&project.site(), &["boot.source = \"api\"", "gunicorn app:app", "and not admin"]);
    for from in ["admin/package.json", "admin/"] {
        assert_has(&project.site_from(&[from]).unwrap(), &["boot.source = \"admin\""]);
    }
}

#[test]
fn an_example_makes_no_secret_mandatory() {
    let example = (".env.example", "STRIPE_SECRET_KEY=sk_1\nMAIL_PASSWORD=a\nPAGE_SIZE=20");
    let wanted = ["if you use them: MAIL_PASSWORD, STRIPE_SECRET_KEY", "values for PAGE_SIZE"];
    assert_site(&[IMAGE, example], &wanted, &["missing", "secret_env"]);
}

#[test]
fn resources_of_the_author_are_not_copied() {
    let fly =
        ("fly.toml", "[env]\nBACKUP_BUCKET = 'hers'\nHOOK_URL = 'https://hers.test/a'\nA = 'b'");
    assert_site(&[IMAGE, fly], &["BACKUP_BUCKET is left out", "A = \"b\""], &["hers"]);
    let compose = "services: {web: {build: ., environment: {S3_BUCKET: hers}}}";
    assert_site(&[IMAGE, ("compose.yaml", compose)], &["S3_BUCKET: left out"], &["hers"]);
}

#[test]
fn a_language_without_a_known_build_is_asked_for_a_dockerfile() {
    for manifest in ["composer.json", "pom.xml", "mix.exs", "shop.csproj", "api/build.gradle"] {
        let error = project(&[(manifest, "{}")]).site_from(&[]).unwrap_err();
        assert_has(error.hint(), &["write a Dockerfile"]);
    }
}

#[test]
fn a_database_that_cannot_be_added_or_found_is_named() {
    let with = |name| format!(r#"{{"dependencies": {{"{name}": "1"}}}}"#);
    assert_site(&[PROCFILE, ("package.json", &with("mongoose"))], &["needs MongoDB"], &[]);
    assert_site(&[PROCFILE, ("package.json", &with("better-sqlite3"))], &["can use SQLite"], &[]);
    assert_site(&[IMAGE, ("package.json", &with("pg"))], &["no migration is known"], &[]);
}

#[test]
fn only_a_container_trusts_the_gateway_from_any_address() {
    let trust = ["FORWARDED_ALLOW_IPS = \"*\""];
    assert_site(&[("Dockerfile", "FROM a\nCMD gunicorn -b :80 a")], &trust, &[]);
    assert_site(&[IMAGE, PUBLISHED], &trust, &[]);
    assert_site(&[PROCFILE, ("requirements.txt", "")], &[], &trust);

    let exposed = "services: {web: {build: ., network_mode: host}}";
    assert_site(&[IMAGE, ("requirements.txt", ""), ("compose.yaml", exposed)], &[], &trust);
}

#[test]
fn a_last_stage_for_arm_is_not_built() {
    let image = ("Dockerfile", "FROM a AS app\nCMD serve\nFROM app AS app-arm64");
    assert_site(&[image], &["target = \"app\""], &[]);
}

#[test]
fn uv_provides_the_declared_python() {
    let rows = [
        ((".python-version", "3.11.4"), "--python 3.11 .venv"),
        (("runtime.txt", "python-3.9.1"), "Python 3.9, which uv fetches"),
        (("pyproject.toml", "[project]\nrequires-python = '>=3.12'"), "--python '>=3.12' .venv"),
        (("pyproject.toml", "[tool.poetry.dependencies]\npython = '^3.10'"), "--python 3.10 "),
    ];
    for (file, wanted) in rows {
        assert_site(&[PROCFILE, ("requirements.txt", ""), file], &[wanted], &["venv .venv"]);
    }
}

#[test]
fn a_volume_of_the_image_survives_a_mount_from_the_home_folder() {
    let image = ("Dockerfile", "FROM a\nVOLUME /var/k\nEXPOSE 80");
    let compose = ("compose.yaml", "services: {web: {build: ., volumes: ['~/.k/:/var/k']}}");
    assert_site(&[image, compose], &["volumes = [\"var-k:/var/k\"]"], &["not mounted"]);
}

#[test]
fn named_volumes_survive_beside_a_mount_of_the_code() {
    let volumes = "['.:/app', 'rows:/app/.state', 'deps:/app/node_modules']";
    let compose = format!("services: {{web: {{build: ., volumes: {volumes}}}}}");
    let text = project(&[IMAGE, ("compose.yaml", &compose)]).site_from(&["Dockerfile"]).unwrap();
    assert_has(&text, &["boot.volumes = [\"state:/app/.state\"]"]);
}

#[test]
fn a_published_image_is_not_replaced_by_the_dockerfile_beside_it() {
    let wanted = ["runs the published image acme/front", "Dockerfile: not used"];
    assert_site(&[IMAGE, PUBLISHED], &wanted, &["shape.build"]);
}

#[test]
fn the_compose_file_beside_a_dockerfile_in_a_subfolder_counts() {
    let image = ("scripts/Dockerfile", IMAGE.1);
    assert_site(&[image, ("scripts/compose.yaml", PUBLISHED.1)], &["store:/store"], &[]);
}

#[test]
fn signs_of_a_database_are_never_called_no_data() {
    let member = [IMAGE, ("Cargo.toml", "[workspace]"), ("crates/a/Cargo.toml", "rusqlite = '1'")];
    let unwanted = ["--with postgres"];
    assert_site(&member, &["can use SQLite"], &unwanted);
    assert_site(&[IMAGE, ("requirements.txt", "Flask-SQLAlchemy")], &["can use SQLite"], &unwanted);

    let example = (".env.example", "MONGODB_URI=mongodb://localhost/a");
    assert_site(&[IMAGE, ("Gemfile", "gem 'mongoid'"), example], &["set MONGODB_URI in"], &[]);
    assert_site(&[IMAGE, ("requirements.txt", "pymongo\npsycopg")], &[], &["MongoDB"]);
}

#[test]
fn every_url_of_the_site_in_an_example_gets_the_domain() {
    let compose = ("compose.yaml", "services: {web: {build: ., env_file: .env}}");
    let example = (".env.example", "HOOK=http://localhost:3000/hook\nFAR=http://localhost:30001");
    assert_site(&[IMAGE, compose, example], &["https://shop.test/hook", "localhost:30001"], &[]);
}

#[test]
fn django_gets_its_hosts_without_a_warning_and_is_warned_about_static_files() {
    let text = "ALLOWED_HOSTS = [domain]\nif A:\n  ALLOWED_HOSTS = getenv('ALLOWED_HOSTS', 'a')";
    let files = [IMAGE, ("manage.py", ""), ("a/settings.py", text)];
    let wanted = ["ALLOWED_HOSTS = \"shop.test\"", "run `collectstatic`"];
    assert_site(&files, &wanted, &["may lack your domain"]);
}

#[test]
fn a_go_program_is_chosen_by_its_name() {
    let main = "package main";
    let project = project(&[("go.mod", ""), ("cmd/k/a.go", main), ("cmd/kd/a.go", main)]);
    let with = |name: &str| project.site_with(|choices| choices.web = Some(name.to_owned()));
    assert_has(&with("kd").unwrap(), &["bin/server ./cmd/kd"]);
    assert!(with("other").is_err());
}

#[test]
fn frameworks_get_their_own_commands_and_variables() {
    let next = r#"{"scripts": {"start": "next dev"}, "dependencies": {"next": "15"}}"#;
    assert_site(&[("package.json", next)], &["\"next start -H"], &[]);
    assert_site(&[IMAGE, ("requirements.txt", "rq")], &["RQ_REDIS_URL = "], &[]);
}

#[test]
fn rust_hugo_and_a_workspace_need_no_dockerfile() {
    assert_site(&[("Cargo.toml", "package.name = 'shop'")], &["\"target/release/shop\""], &[]);
    assert_site(&[("hugo.toml", "")], &["hugo --baseURL https://shop.test/"], &[]);

    let top = ("package.json", r#"{"workspaces": ["apps/*"]}"#);
    let member = ("apps/web/package.json", r#"{"scripts": {"start": "node main.js"}}"#);
    assert_site(&[top, member], &["cd apps/web && exec npm run start"], &[]);
}

#[test]
fn add_ons_of_heroku_do_not_join_a_compose_file() {
    let heroku = ("app.json", r#"{"addons": ["heroku-postgresql"]}"#);
    let compose = ("compose.yaml", "services: {web: {build: ., environment: {DB: /data/a.db}}}");
    assert_site(&[IMAGE, compose, heroku], &["did not use the keys addons"], &["postgres"]);
}

#[test]
fn a_compose_file_that_tests_several_databases_adds_none() {
    let compose = ("compose.yaml", "services: {a: {image: postgres}, b: {image: mysql}}");
    assert_site(&[IMAGE, compose], &["did not use the services a b"], &["DATABASE_URL"]);
}

#[test]
fn a_declared_migration_runs_in_the_published_image() {
    let heroku = ("app.json", r#"{"scripts": {"dokku": {"predeploy": "migrate"}}}"#);
    let text = project(&[PUBLISHED, heroku]).site();
    assert_has(&text, &["kind = \"job\"\nshape.image = \"acme/front\""]);
}

#[test]
fn a_path_above_the_context_is_read_as_docker_reads_it() {
    let image = ("docker/Dockerfile", "FROM a\nCOPY ../Gemfile ../. ./\nEXPOSE 80");
    assert_site(&[image, ("Gemfile", "")], &["context = \".\""], &[]);
}

#[test]
fn an_example_is_copied_only_for_an_env_file_that_compose_requires() {
    let example = (".env.example", "SMTP_PORT=1025\nBASE_URL=https://laptop.test");
    let required = ("compose.yaml", "services: {web: {build: ., env_file: .env}}");
    let optional = "services: {web: {build: ., env_file: [{path: .env, required: false}]}}";
    let address = "BASE_URL = \"https://shop.test\"";

    assert_site(&[IMAGE, required, example], &["SMTP_PORT = ", address], &[]);
    assert_site(&[IMAGE, ("compose.yaml", optional), example], &[address], &["SMTP_PORT = "]);
    assert_site(&[IMAGE, required], &[".env: the Compose file needs this env file"], &[]);
}

#[test]
fn a_site_with_a_database_server_may_have_other_data_and_a_static_one_has_none() {
    let guess = ["it may write data that no file declares"];
    assert_site(&[IMAGE, ("package.json", r#"{"dependencies": {"pg": "8"}}"#)], &guess, &[]);
    assert_site(&[("index.html", "")], &[], &guess);
}

#[test]
fn a_file_of_translations_is_not_taken_for_that_of_heroku() {
    assert_site(&[IMAGE, ("locales/de/app.json", "{}")], &[], &["not used"]);
}

#[test]
fn two_variables_with_one_default_get_the_password_of_the_store() {
    let compose = "services:
  web: {build: ., environment: {DB_PASS: '${DB_PASS:-same}', ADMIN_PASSWORD: '${FIRST:-same}'}}
  db: {image: mariadb, environment: {MYSQL_PASSWORD: '${A:-same}', MYSQL_ROOT_PASSWORD: '${B:-same}'}}";
    let wanted = ["DB_PASS = \"env:A\"", "ROOT_PASSWORD = \"env:B\"", "generated A, B, FIRST"];
    assert_site(&[IMAGE, ("compose.yaml", compose)], &wanted, &["missing"]);
}

#[test]
fn a_worker_with_the_published_image_gets_the_variables_that_are_not_for_heroku() {
    let compose =
        "services: {web: {image: shop, ports: ['80']}, jobs: {image: shop}, b: {image: b}}";
    let heroku = ("app.json", r#"{"env": {"ON_HEROKU": "true", "THEME": "dark"}}"#);
    let text = project(&[("compose.yaml", compose), heroku]).site();
    assert_eq!(text.matches("THEME = ").count(), 2, "{text}");
    assert_has(&text, &["ON_HEROKU is left out"]);
}

#[test]
fn a_warning_that_several_services_cause_is_given_once() {
    let compose = "services: {web: {build: ., env_file: .env}, jobs: {build: ., env_file: .env}}";
    let text = project(&[IMAGE, ("compose.yaml", compose)]).site();
    assert_eq!(text.matches("needs this env file").count(), 1, "{text}");
}

#[test]
fn a_site_is_built_by_each_up_whatever_its_build_arguments() {
    let image = ("Dockerfile", "FROM a\nARG THEME=dark\nARG PORT=1\nEXPOSE $PORT\nCOPY . .");
    let args = "[THEME, REGION, PORT=7100, 'NPM_TOKEN=${NPM_TOKEN}', NODE_ENV=development]";
    let compose = format!("services: {{web: {{build: {{args: {args}, cache_from: [a]}}}}}}");
    let files = [image, ("compose.yaml", &compose), (".env", "REGION=north\nNPM_TOKEN=own-7f3a")];
    let wanted = [
        "REGION = \"${REGION}\"",
        "args.NPM_TOKEN: not imported",
        "NODE_ENV = \"production\"",
        "http = 7100",
        "cache_from: not imported",
    ];
    assert_site(&files, &wanted, &["shape.image", "THEME", "own-7f3a"]);
}

#[test]
fn a_build_argument_gets_the_domain_or_is_named_if_it_has_no_value() {
    let text = "FROM a\nARG TARGETARCH EDITION\nARG NEXT_PUBLIC_URL=http://localhost:3000";
    let wanted = ["no value for the argument EDITION;", "${NEXT_PUBLIC_URL:-https://shop.test}"];
    assert_site(&[("Dockerfile", text)], &wanted, &["TARGETARCH"]);
}

#[test]
fn a_deployment_file_deeper_in_the_tree_is_named_with_its_flag() {
    let stack = "services:\n  shop: {build: ../.., ports: ['3000']}";
    for path in ["deploy/production/compose.yaml", "docker/live/stack.yml"] {
        let project = project(&[IMAGE, ("dev/Dockerfile", ""), ("render.yaml", ""), (path, stack)]);
        assert_has(&project.site(), &[&format!("start again with --from {path}")]);
        assert_has(&project.site_from(&[path]).unwrap(), &["[group.shop]"]);
    }

    let image = ("docker/app/Dockerfile", "FROM a\nCOPY . .");
    let error = project(&[("composer.json", "{}"), image]).site_from(&[]).unwrap_err();
    assert_has(&error.to_string(), &["--from docker/app/Dockerfile"]);
}

#[test]
fn a_compose_secret_from_a_variable_is_generated_or_listed() {
    let compose = "services:
  web: {build: ., secrets: [store, salt, mail]}
  db: {image: postgres, secrets: [{source: store}]}
secrets:
  store: {environment: SHOP_DB_PASSWORD}
  salt: {environment: SHOP_SALT}
  mail: {environment: SHOP_MAIL_PASSWORD}";
    let wanted = ["generated SHOP_DB_PASSWORD, SHOP_SALT (", "missing: SHOP_MAIL_PASSWORD;"];
    assert_site(&[IMAGE, ("compose.yaml", compose)], &wanted, &["are not set"]);
}

#[test]
fn sveltekit_for_another_platform_is_not_taken_for_a_static_site() {
    let with = |adapter: &str| {
        let tools =
            format!(r#""vite": "7", "@sveltejs/kit": "2", "@sveltejs/adapter-{adapter}": "1""#);
        let text =
            format!(r#"{{"scripts": {{"build": "vite build"}}, "devDependencies": {{{tools}}}}}"#);
        project(&[("package.json", &text)]).site_from(&[])
    };
    assert_has(&with("node").unwrap(), &["\"node build\""]);
    assert_has(&with("static").unwrap(), &["serve-files build"]);
    assert_has(with("auto").unwrap_err().hint(), &["write a Dockerfile"]);
}

#[test]
fn a_file_for_development_is_not_offered() {
    let tests = ("compose.e2e.yaml", "services:\n  web: {build: .}");
    assert_site(&[IMAGE, tests], &["compose.e2e.yaml: not used"], &["--from"]);

    let compose = ("compose.yaml", "services:\n  web: {build: dev, volumes: ['.:/app']}");
    let files = [("composer.json", "{}"), compose, ("dev/Dockerfile", "FROM php")];
    let error = project(&files).site_from(&[]).unwrap_err().to_string();
    assert!(!error.contains("--from"), "{error}");
}
