//! Chooses the `watch` of a group that runs from a working copy.
//!
//! It lists only source files, because a program that writes to a watched file would restart itself.

use driver_project::{Folder, dockerfile::with_scripts, meaning::ends_in};

use super::document::Value;

/// For each language: its programs, the files that mark a project, and the patterns of its code.
const LANGUAGES: [(&str, &str, &str); 8] = [
    (
        "python gunicorn uvicorn hypercorn daphne waitress-serve flask celery rq dramatiq uv poetry pipenv",
        "requirements.txt pyproject.toml Pipfile manage.py",
        "*.py **/templates/** !venv/",
    ),
    (
        "node npm npx pnpm yarn bun deno tsx ts-node",
        "package.json",
        "*.js *.mjs *.cjs *.jsx *.ts *.tsx !dist/ !build/",
    ),
    ("ruby bundle rails rake rackup puma sidekiq", "Gemfile", "*.rb *.ru *.rake *.erb !vendor/"),
    ("go", "go.mod", "*.go"),
    ("cargo", "Cargo.toml", "*.rs !target/"),
    ("php", "composer.json", "*.php !vendor/ !storage/ !cache/"),
    ("mix elixir", "mix.exs", "*.ex *.exs !deps/ !_build/"),
    (
        "mvn mvnw gradle gradlew",
        "pom.xml build.gradle build.gradle.kts",
        "*.java *.kt !target/ !build/",
    ),
];

/// Programs, flags and settings with which a command loads new code by itself, or runs none.
const RELOADERS: &str = "runserver runserver_plus --reload --debug --hot --watch --watch-path watch \
    nodemon node-dev ts-node-dev vite parcel webpack-dev-server shakapacker-dev-server react-scripts \
    air reflex entr rerun guard watchexec watchfiles watchmedo hupper streamlit phx.server http.server";
/// The same for a program with one of some arguments.
const RELOADING_MODES: [(&str, &str); 5] = [
    ("next nuxt nuxi astro remix fastapi wrangler", "dev"),
    ("rails", "s server"),
    ("webpack ng artisan mkdocs jekyll vue-cli-service", "serve"),
    ("tsc sass rollup tailwindcss webpack", "-w"),
    ("php", "-S"),
];
/// Servers that keep a project's data, and stay in the foreground.
pub(super) const DATABASES: &str = "postgres postmaster mysqld mariadbd mongod redis-server valkey-server \
    memcached elasticsearch rabbitmq-server minio";

/// The patterns for a line of a Procfile. It has none if it needs no restart to see an edit.
pub(super) fn of_command(line: &str, folder: &Folder) -> Value {
    let text = with_scripts(folder, line);
    let has = |names: &str| programs(&text).any(|name| names.split(' ').any(|known| known == name));
    let is_in_mode = RELOADING_MODES.iter().any(|(programs, modes)| has(programs) && has(modes));
    let reloads = (is_in_mode || has(RELOADERS)) && !has("--noreload --no-reload");
    if reloads || has(DATABASES) || has("pg_ctl docker docker-compose") {
        return Value::Absent;
    }

    // A task or a script of the project runs the project's language.
    let scripts = line.split(' ').map(|word| word.trim_start_matches("./"));
    let is_own = |path: &&str| !path.starts_with(['.', '/']) && folder.text(path).starts_with("#!");
    let scripts = scripts.filter(|path| is_own(path) || (ends_in(path, "sh") && folder.has(path)));
    let scripts: Vec<_> = scripts.map(|path| format!("/{path}")).collect();
    let is_task = has("make just") || !scripts.is_empty();
    let languages = LANGUAGES.iter().filter(|(programs, manifests, _)| {
        has(programs) || (is_task && folder.first(manifests).is_some())
    });
    let code = languages.flat_map(|(.., patterns)| patterns.split(' '));
    let mut patterns: Vec<_> = code.chain(scripts.iter().map(String::as_str)).collect();
    // The last match wins, so exceptions go to the end.
    patterns.sort_by_key(|pattern| pattern.starts_with('!'));
    Value::list(patterns)
}

/// The words of a command, in which `bin/python3.12` counts as `python`, and `css:watch` as `watch`.
fn programs(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| c.is_whitespace() || "\"';&|=()[".contains(c));
    let names =
        words.filter(|it| !it.contains("://")).filter_map(|it| it.rsplit(['/', ':']).next());
    names.map(|name| name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.'))
}
