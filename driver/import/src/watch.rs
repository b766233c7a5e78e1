//! Chooses the `watch` of a group that runs from a working copy.
//!
//! It lists only source files, because a program that writes to a watched file would restart itself.

use std::path::Path;

use driver_config::parse::source;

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
/// The most scripts that are followed from one command.
const SCRIPTS_MAX: usize = 8;

/// The patterns for a line of a Procfile. It has none if it needs no restart to see an edit.
pub(super) fn of_command(line: &str, directory: &Path) -> Value {
    let command = Command::read(line, directory);
    if command.reloads() || command.has(DATABASES) || command.has("pg_ctl docker docker-compose") {
        return Value::Absent;
    }
    let is_task = command.has("make just");
    let languages = LANGUAGES.iter().filter(|(programs, manifests, _)| {
        command.has(programs) || (is_task && present(manifests, directory).next().is_some())
    });
    let code = languages.flat_map(|(.., patterns)| patterns.split(' '));
    in_order(code.chain(command.scripts.iter().map(String::as_str)).collect())
}

/// The patterns for an image. Its code is a copy, so even a reloader in it needs a new build.
pub(super) fn of_image(directory: &Path) -> Value {
    let used = LANGUAGES.iter().filter(|(_, names, _)| present(names, directory).next().is_some());
    let mut all: Vec<_> = used.clone().flat_map(|(.., patterns)| patterns.split(' ')).collect();
    if all.is_empty() {
        // The container cannot write to the folder.
        return Value::list(["."]);
    }
    all.extend(["Dockerfile", "*.sh", "*.html", "*.css"]);
    all.extend(used.flat_map(|(_, manifests, _)| present(manifests, directory)));
    in_order(all)
}

fn present<'a>(files: &'a str, directory: &Path) -> impl Iterator<Item = &'a str> {
    files.split(' ').filter(|name| directory.join(name).is_file())
}

/// The last match wins, so exceptions go to the end.
fn in_order(mut patterns: Vec<&str>) -> Value {
    patterns.sort_by_key(|pattern| pattern.starts_with('!'));
    Value::list(patterns)
}

/// A command, with the shell scripts and the scripts of `package.json` that it calls.
#[derive(Default)]
struct Command {
    words: Vec<String>,
    /// The patterns of the project's own executable scripts among them.
    scripts: Vec<String>,
    /// True if a Python program turns its reloader on in its code.
    starts_reloader: bool,
}

impl Command {
    fn read(line: &str, directory: &Path) -> Self {
        let text_of = |name: &str| source::read(&directory.join(name)).ok().map(|file| file.text);
        let package = text_of("package.json").unwrap_or_default();
        let package: serde_json::Value = package.parse().unwrap_or_default();
        let mut command = Self::default();
        let mut pending = vec![line.to_owned()];
        for _ in 0..SCRIPTS_MAX {
            let Some(text) = pending.pop() else { break };
            let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
            let is_gap = |c: char| c.is_whitespace() || "\"';&|=()".contains(c);
            let words = lines.flat_map(|line| line.split(is_gap));
            for word in words.filter(|word| !word.is_empty()) {
                let before = command.words.last().map_or("", String::as_str);
                let path = word.trim_start_matches("./");
                let extension = Path::new(path).extension().unwrap_or_default();
                if ["run", "npm", "pnpm", "yarn", "bun"].contains(&before)
                    && let Some(script) = package["scripts"][word].as_str()
                {
                    pending.push(script.to_owned());
                } else if !path.starts_with(['/', '.'])
                    && let Some(file) = text_of(path)
                {
                    let interpreter = file.lines().next().and_then(|line| line.strip_prefix("#!"));
                    command.starts_reloader |= extension == "py"
                        && (file.contains("debug=True") || file.contains("reload=True"));
                    if extension == "sh" || interpreter.is_some_and(|line| line.ends_with("sh")) {
                        command.scripts.push(format!("/{path}"));
                        pending.push(file);
                    } else if let Some(interpreter) = interpreter {
                        command.scripts.extend(extension.is_empty().then(|| format!("/{path}")));
                        pending.push(interpreter.to_owned());
                    }
                }
                command.words.push(word.to_owned());
            }
        }
        command
    }

    /// True if it has one of `names`, also as in `bin/python3.12` or `css:watch`.
    fn has(&self, names: &str) -> bool {
        self.words.iter().filter(|word| !word.contains("://")).any(|word| {
            let name = word.rsplit(['/', ':']).next().unwrap_or(word);
            let name = name.split('[').next().unwrap_or(name);
            let name = name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
            names.split(' ').any(|known| known == name)
        })
    }

    fn reloads(&self) -> bool {
        let is_in_mode =
            RELOADING_MODES.iter().any(|(programs, modes)| self.has(programs) && self.has(modes));
        (self.starts_reloader || is_in_mode || self.has(RELOADERS))
            && !self.has("--noreload --no-reload")
    }
}
