//! Finds out how a project without a Dockerfile is installed, built and started.

use std::{collections::BTreeSet, path::Path};

use shell_words::quote;

use crate::{
    Basis::Guessed, Facts, Folder, WEB, check, frameworks::Dependencies, meaning::ends_in,
    node::Package, platforms::document, python,
};

/// The manifests of the languages that run from their source. Node is last, as it often only builds assets.
pub const MANIFESTS: &str = "Gemfile go.mod Cargo.toml pyproject.toml requirements.txt Pipfile setup.py manage.py hugo.toml hugo.yaml package.json";
/// Those of the languages that need a Dockerfile.
pub const UNSUPPORTED: &str = "composer.json pom.xml build.gradle build.gradle.kts build.sbt mix.exs deno.json gleam.toml index.php";
pub const PAGES: &str =
    "public/index.html site/index.html www/index.html dist/index.html index.html docs/index.html";
/// The input of a project that installs its own code too.
pub const EVERYTHING: &str = ".";

/// The packages of Debian that a dependency needs for its build.
const LIBRARIES: [(&str, &str); 4] = [
    ("pg psycopg2", "build-essential libpq-dev"),
    ("mysql2 mysqlclient", "build-essential default-libmysqlclient-dev pkg-config"),
    ("sqlite3 go-sqlite3", "build-essential libsqlite3-dev"),
    ("git github", "git"),
];

/// The values of `packages`, `boot.install` and `boot.setup`.
#[derive(Default)]
pub struct Installers {
    pub packages: BTreeSet<&'static str>,
    pub commands: Vec<String>,
    pub inputs: BTreeSet<String>,
    pub creates: BTreeSet<&'static str>,
    pub setup: Vec<String>,
    /// For a static site, the arguments of `serve-files`.
    pub served: Option<String>,
}

impl Installers {
    /// Adds an installer with those of the space-separated `files` that are shipped.
    pub(crate) fn add(&mut self, folder: &Folder, line: &str, creates: &'static str, files: &str) {
        self.commands.push(line.to_owned());
        self.creates.insert(creates);
        let shipped = files.split_whitespace().filter(|file| folder.has_files(file));
        self.inputs.extend(shipped.map(str::to_owned));
    }

    /// Gets a package manager that Debian lacks into `.tools/bin`, unless the command `check` finds it on the server.
    pub(crate) fn add_tool(&mut self, check: &str, install: &str) {
        if self.creates.insert(".tools") {
            self.commands.push("mkdir -p .tools/bin && PATH=$PWD/.tools/bin:$PATH".to_owned());
        }
        self.commands.push(format!("{check} || ({install})"));
    }

    pub(crate) fn add_packages(&mut self, names: &'static str) {
        self.packages.extend(names.split(' ').chain(["ca-certificates"]));
    }
}

/// The manifest of the project's main language.
pub fn manifest(folder: &Folder) -> Option<&str> {
    unsupported(folder).or(folder.first(MANIFESTS))
}

/// The manifest of a language that needs a Dockerfile.
pub fn unsupported(folder: &Folder) -> Option<&str> {
    let is_dotnet = |path: &&str| !path.contains('/') && ends_in(path, "csproj sln");
    folder.first(UNSUPPORTED).or_else(|| folder.own_files().find(is_dotnet))
}

pub fn read(folder: &Folder, facts: &mut Facts) -> Installers {
    let mut found = Installers::default();
    let dependencies = Dependencies::read(folder);
    for (names, packages) in LIBRARIES {
        let is_built =
            names.ends_with("psycopg2") && dependencies.find("psycopg2-binary").is_some();
        if dependencies.find(names).is_some_and(|file| file != "package.json") && !is_built {
            found.add_packages(packages);
        }
    }

    // Assets are built first, but another language has the server if there is one.
    let package =
        Package::read(folder, "package.json", facts).filter(|package| package.is_needed(folder));
    if let Some(package) = &package {
        package.install(folder, &mut found, facts);
    }
    python::read(folder, &mut found, facts);
    ruby(folder, &dependencies, &mut found, facts);
    go(folder, &mut found, facts);
    rust(folder, &mut found, facts);
    if let Some(package) = package.filter(|_| facts.command(WEB).is_none()) {
        package.start(folder, &mut found, facts);
    }

    hugo(folder, &mut found, facts);
    let is_plain =
        manifest(folder).is_none_or(|file| file == "package.json") && found.setup.is_empty();
    if is_plain && facts.commands.is_empty() && found.served.is_none() {
        let page = folder.first(PAGES).filter(|page| folder.has_files(page));
        found.served = page.map(|page| Folder::parent(page).to_owned());
    }
    found
}

fn ruby(folder: &Folder, dependencies: &Dependencies, found: &mut Installers, facts: &mut Facts) {
    let Some(manifest) = folder.first("Gemfile") else { return };
    let basis = Guessed(manifest);
    let inputs = "Gemfile Gemfile.lock .ruby-version .tool-versions vendor/cache";
    found.add(folder, "bundle install\nmkdir -p vendor/bundle", "vendor/bundle", inputs);
    if folder.mentions(manifest, &["gemspec", "path:", ":path", "eval_", "File.", "require_rel"]) {
        found.inputs.insert(EVERYTHING.to_owned());
    }
    found.add_packages("ruby-bundler ruby-dev build-essential libyaml-dev pkg-config tzdata");
    facts.took(manifest, "the install");
    facts.env.insert("BUNDLE_PATH".to_owned(), "vendor/bundle".to_owned());
    facts.env.insert("BUNDLE_WITHOUT".to_owned(), "development:test".to_owned());

    if folder.has("config/application.rb") {
        let assets = folder.has("app/assets").then_some("bundle exec rails assets:precompile");
        found.setup.extend(assets.map(str::to_owned));
        facts.add_command(basis, WEB, "bundle exec rails server -b 127.0.0.1 -p $PORT");
    } else if folder.has("config.ru") && dependencies.find("puma").is_some() {
        facts.add_command(basis, WEB, "bundle exec puma -b tcp://127.0.0.1:$PORT");
    } else if folder.has("config.ru") {
        facts.add_command(basis, WEB, "bundle exec rackup -o 127.0.0.1 -p $PORT");
    } else if folder.has("_config.yml") {
        found.setup.push("JEKYLL_ENV=production bundle exec jekyll build".to_owned());
        found.served = Some("_site".to_owned());
    }
}

fn go(folder: &Folder, found: &mut Installers, facts: &mut Facts) {
    // tidy: reads the package clause of Go
    let Some(manifest) = folder.first("go.mod") else { return };
    let files = folder.own_files().filter(|path| ends_in(path, "go"));
    let is_main = |path: &&str| folder.statements(path).trim_start().starts_with("package main");
    let programs = files.filter(is_main).map(Folder::parent);
    let mut programs: Vec<_> = programs.map(str::to_owned).collect();
    programs.dedup();
    if programs.is_empty() {
        return;
    }
    found.add_packages("golang-go");

    if facts.command(WEB).is_some() {
        // On Heroku, `bin` is on the PATH.
        found.setup.push("go build -o bin/ ./...".to_owned());
        for (_, line) in facts.commands.iter_mut().filter(|(_, line)| !line.contains('/')) {
            *line = format!("PATH=bin:$PATH exec {line}");
        }
        return facts.guess(manifest, check::BUILD, "the build");
    }
    programs.sort_by_key(|dir| dir != "." && !ends_in(dir, "web server api app"));
    let chosen = facts.choose_web(&programs).unwrap_or_default();
    if let Some(dir) = programs.iter().find(|dir| Path::new(dir).ends_with(&chosen)) {
        found.setup.push(format!("go build -o bin/server {}", quote(&format!("./{dir}"))));
        facts.add_command(Guessed(manifest), WEB, "bin/server");
    }
}

fn rust(folder: &Folder, found: &mut Installers, facts: &mut Facts) {
    let Some(file) = folder.first("Cargo.toml") else { return };
    found.add_packages("cargo build-essential libssl-dev pkg-config");
    found.setup.push("cargo build --release".to_owned());
    found.setup.push("rm -rf target/release/build target/release/deps".to_owned());

    let manifest = document(folder, file, facts);
    let names = ["/package/default-run", "/bin/0/name", "/package/name"];
    let declared = names.iter().find_map(|path| manifest.pointer(path)?.as_str());
    if let Some(name) = facts.choices.web.clone().as_deref().or(declared) {
        facts.add_command(Guessed(file), WEB, &quote(&format!("target/release/{name}")));
    }
}

fn hugo(folder: &Folder, found: &mut Installers, facts: &Facts) {
    let is_served = facts.command(WEB).is_some() || found.served.is_some();
    if is_served || folder.first("hugo.toml hugo.yaml").is_none() {
        return;
    }

    found.add_packages("hugo");
    let address = facts.domains.first().map(|domain| format!(" --baseURL https://{domain}/"));
    found.setup.push(format!("hugo{}", address.unwrap_or_default()));
    found.served = Some("public".to_owned());
}
