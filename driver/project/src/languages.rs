//! Finds out how a project without a Dockerfile is built and started.

use shell_words::quote;

use super::{
    Choices, Facts, Folder, WEB,
    installers::Installers,
    meaning::{self, ends_in, has_word},
    node::Package,
    platforms::{document, text},
    python,
};

/// The manifests of the languages that run from their source.
pub const MANIFESTS: &str = "Gemfile go.mod Cargo.toml pyproject.toml requirements.txt Pipfile setup.py manage.py package.json hugo.toml hugo.yaml";
pub const PAGES: &str =
    "public/index.html site/index.html www/index.html dist/index.html index.html docs/index.html";

/// The manifest of a language that needs a builder.
pub fn other_manifest<'a>(folder: &'a Folder<'_>) -> Option<&'a str> {
    let named = folder.first("composer.json pom.xml build.gradle build.gradle.kts build.sbt mix.exs deno.json gleam.toml index.php");
    named.or_else(|| {
        folder.own_files().find(|path| !path.contains('/') && ends_in(path, "csproj sln"))
    })
}

/// The command for an image that has none.
pub fn start_script(folder: &Folder<'_>, facts: &mut Facts) -> Option<String> {
    Some(Package::read(folder, facts)?.server()?.replace("127.0.0.1", "0.0.0.0"))
}

pub fn read(folder: &Folder<'_>, facts: &mut Facts, choices: &Choices) -> Installers {
    let mut found = Installers::default();
    let was_given = facts.command(WEB).is_some();
    // Assets are built first, but another language has the server if there is one.
    let mut package = Package::read(folder, facts);
    if package.take_if(|package| package.is_only_for_developers(folder)).is_some() {
        facts.took("package.json", "left out the install, which only developers need");
    }
    if let Some(package) = &package {
        package.install(folder, &mut found, facts);
    }
    python::read(folder, &mut found, facts);
    ruby(folder, &mut found, facts);
    go(folder, &mut found, facts, choices);
    rust(folder, &mut found, facts, choices);
    if let Some(package) = &package {
        package.start(folder, &mut found, facts, choices);
    }
    match facts.command(WEB) {
        None if found.served.is_empty() => pages(folder, &mut found, facts),
        Some(line) if !was_given && !has_word(line, "PORT") => fixed_port(folder, facts),
        Some(_) | None => {}
    }
    found
}

fn ruby(folder: &Folder<'_>, found: &mut Installers, facts: &mut Facts) {
    const MANIFEST: &str = "Gemfile";
    if !folder.has(MANIFEST) {
        return;
    }
    found.add(
        folder,
        "bundle install",
        "vendor/bundle",
        "Gemfile Gemfile.lock .ruby-version .tool-versions vendor/cache",
    );
    found.commands.push("mkdir -p vendor/bundle".to_owned());
    if folder.mentions(
        MANIFEST,
        &["gemspec", "path:", ":path", "eval_gemfile", "File.", "require_relative"],
    ) {
        found.add_everything();
    }
    found.packages.extend([
        "ruby-bundler",
        "ruby-dev",
        "build-essential",
        "libyaml-dev",
        "pkg-config",
        "tzdata",
    ]);
    let gems = folder.statements(MANIFEST);
    let libraries = [
        ("pg", "libpq-dev"),
        ("mysql2", "default-libmysqlclient-dev"),
        ("sqlite3", "libsqlite3-dev"),
        ("git github", "git"),
    ];
    found.packages.extend(
        libraries.iter().filter(|(words, _)| has_word(&gems, words)).map(|(_, package)| package),
    );
    facts.took(MANIFEST, "the install");
    facts.set_env(MANIFEST, "BUNDLE_PATH", "vendor/bundle");
    facts.set_env(MANIFEST, "BUNDLE_WITHOUT", "development:test");
    if let Some(version) = folder.text(".ruby-version").split_whitespace().next() {
        facts.took(
            ".ruby-version",
            format!("asks for Ruby {version} (the server's package may differ)"),
        );
    }
    if folder.has("config/application.rb") {
        if folder.has("app/assets") {
            found.setup.push("bundle exec rails assets:precompile".to_owned());
        }
        facts.add_command(
            "config/application.rb",
            WEB,
            "bundle exec rails server -b 127.0.0.1 -p $PORT",
        );
    } else if folder.has("config.ru") {
        let server = if has_word(&gems, "puma") {
            "puma -b tcp://127.0.0.1:$PORT"
        } else {
            "rackup -o 127.0.0.1 -p $PORT"
        };
        facts.add_command("config.ru", WEB, &format!("bundle exec {server}"));
    } else if folder.has("_config.yml") {
        found.setup.push("JEKYLL_ENV=production bundle exec jekyll build".to_owned());
        found.served = vec!["_site".to_owned()];
    }
}

fn go(folder: &Folder<'_>, found: &mut Installers, facts: &mut Facts, choices: &Choices) {
    // tidy: reads a project's code
    const MANIFEST: &str = "go.mod";
    let mains = folder
        .code()
        .iter()
        .filter(|(path, text)| ends_in(path, "go") && text.contains("func main("));
    let mut programs: Vec<_> = mains
        .map(|(path, _)| path.rsplit_once('/').map_or(".", |(dir, _)| dir).to_owned())
        .collect();
    programs.dedup();
    if !folder.has(MANIFEST) || programs.is_empty() {
        return;
    }
    found.packages.extend(["golang-go", "ca-certificates"]);
    found.packages.extend(folder.mentions(MANIFEST, &["go-sqlite3"]).then_some("build-essential"));
    let manifest = folder.statements(MANIFEST);
    let value =
        |key| manifest.lines().find_map(|line| line.strip_prefix(key)).unwrap_or_default().trim();
    facts.took(
        MANIFEST,
        format!("the build with Go {} (the server's package may be older)", value("go ")),
    );
    if facts.command(WEB).is_some() {
        found.setup.push("go build -o bin/ ./...".to_owned());
        // On Heroku, `bin` is on the PATH.
        let names: Vec<_> = programs
            .iter()
            .filter_map(|dir| dir.rsplit('/').next())
            .chain(value("module ").split('/'))
            .collect();
        for (_, line) in facts
            .commands
            .iter_mut()
            .filter(|(_, line)| line.split(' ').next().is_some_and(|word| names.contains(&word)))
        {
            line.insert_str(0, "bin/");
        }
    } else if let Some(dir) = facts.choose_web(likely_servers(programs), choices) {
        let package = if dir == "." { dir } else { format!("./{dir}") };
        found.setup.push(format!("go build -o bin/server {}", quote(&package)));
        facts.add_command(MANIFEST, WEB, "bin/server");
    }
}

fn rust(folder: &Folder<'_>, found: &mut Installers, facts: &mut Facts, choices: &Choices) {
    const MANIFEST: &str = "Cargo.toml";
    if !folder.has(MANIFEST) {
        return;
    }
    let mut programs = Vec::new();
    for path in folder.named(MANIFEST) {
        let manifest = document(folder, path, facts);
        let named =
            text(&manifest["package"]["default-run"]).or_else(|| text(&manifest["bin"][0]["name"]));
        if named.is_some() || folder.has(&path.replace(MANIFEST, "src/main.rs")) {
            programs.extend(named.or_else(|| text(&manifest["package"]["name"])));
        }
    }
    found.packages.extend(["cargo", "build-essential", "ca-certificates"]);
    if folder.mentions("Cargo.lock", &["openssl-sys"]) {
        found.packages.extend(["libssl-dev", "pkg-config"]);
    }
    found.setup.extend(
        ["cargo build --release", "rm -rf target/release/build target/release/deps"]
            .map(str::to_owned),
    );
    facts.took(MANIFEST, "the build (the server's Rust may be too old for it)");
    if facts.command(WEB).is_none()
        && let Some(name) = facts.choose_web(likely_servers(programs), choices)
    {
        facts.add_command(MANIFEST, WEB, &quote(&format!("target/release/{name}")));
    }
}

fn likely_servers(mut programs: Vec<String>) -> Vec<String> {
    let is_likely = |name: &String| name == "." || ends_in(name, "web server api app");
    if programs.iter().any(is_likely) {
        programs.retain(is_likely);
    }
    programs
}

fn pages(folder: &Folder<'_>, found: &mut Installers, facts: &mut Facts) {
    if let Some(file) = folder.first("hugo.toml hugo.yaml") {
        found.packages.insert("hugo");
        found.setup.push(
            facts
                .domains
                .first()
                .map_or("hugo".to_owned(), |domain| format!("hugo --baseURL https://{domain}/")),
        );
        found.served = vec!["public".to_owned()];
        facts.took(file, "a static site in public");
    } else if !found.setup.is_empty() && folder.first(MANIFESTS) == Some("package.json") {
        let ignored = folder.statements(".gitignore");
        let dir = ["dist", "build", "out", "_site", "public"]
            .into_iter()
            .find(|dir| ignored.lines().any(|line| line.trim().trim_matches('/') == *dir));
        found.served = vec![dir.unwrap_or("dist").to_owned()];
        facts.warn("package.json", format!("it starts no server, so `{}` is served as the result of its build; check that in `boot.command`", found.served[0]));
    } else if let Some(page) =
        folder.first(PAGES).filter(|page| folder.below(page).next().is_some())
        && folder.first(MANIFESTS).is_none_or(|manifest| manifest == "package.json")
        && facts.commands.is_empty()
    {
        let dir = page.rsplit_once('/').map_or(".", |(dir, _)| dir);
        found.served = vec![dir.to_owned()];
        facts.took(page, format!("a static site: every file in `{dir}` is public, except dotfiles and what git ignores"));
    }
}

/// Looks for the port of a program that does not read `PORT`.
pub fn fixed_port(folder: &Folder<'_>, facts: &mut Facts) {
    if facts.variables.contains("PORT")
        || folder.mentions("package.json", &["\"next\"", "\"nuxt\"", "-node\"", "/node\""])
    {
        return;
    }
    for (path, text) in folder.code() {
        let lines = text.lines().filter(|line| {
            line.len() < 200
                && has_word(line, "listen listenandserve bind port addr run socketaddr")
        });
        let ports: Vec<u16> = lines
            .flat_map(meaning::words)
            .flat_map(str::parse)
            .filter(|port| (3_000..10_000).contains(port))
            .collect();
        facts.set_port(path, meaning::http_port(&ports));
    }
}
