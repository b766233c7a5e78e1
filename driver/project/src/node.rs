//! Reads `package.json`.

use serde_json::Value;
use shell_words::quote;

use super::{
    Choices, Facts, Folder, RELEASE, WEB, frameworks,
    installers::Installers,
    languages,
    meaning::{has_word, is_for_development, is_one_of},
    platforms::{document, entries, text},
};

const MANIFEST: &str = "package.json";
/// Words in the names of packages that only check code.
const CHECKERS: &str = "biome commitlint cypress eslint husky jest lefthook lint markdownlint playwright prettier stylelint";
/// The files that can list all languages of a build, each with a text that marks the list.
const LANGUAGE_LISTS: [(&str, &str); 2] = [(".buildpacks", "/"), ("app.json", "\"buildpacks\"")];
/// The packages whose build leaves a server, and its command.
const SERVERS: [(&str, &str); 3] = [
    ("nuxt", "node .output/server/index.mjs"),
    ("@sveltejs/adapter-node", "node build"),
    ("@astrojs/node", "node dist/server/entry.mjs"),
];
/// Those whose build leaves files, and the arguments of `serve-files`.
const GENERATORS: [(&str, &str); 9] = [
    ("@11ty/eleventy", "_site"),
    ("@docusaurus/core", "build"),
    ("@sveltejs/adapter-static", "build"),
    ("astro", "dist"),
    ("gatsby", "public"),
    ("react-scripts", "build --fallback index.html"),
    ("@vue/cli-service", "dist --fallback index.html"),
    ("parcel", "dist --fallback index.html"),
    ("vite", "dist --fallback index.html"),
];

pub(super) struct Package {
    manifest: Value,
    manager: &'static str,
}

impl Package {
    pub(super) fn read(folder: &Folder<'_>, facts: &mut Facts) -> Option<Self> {
        folder.first(MANIFEST)?;
        let manifest = document(folder, MANIFEST, facts);
        let named = manifest["packageManager"]
            .as_str()
            .or(folder.first("pnpm-lock.yaml yarn.lock bun.lock bun.lockb"));
        let manager = ["pnpm", "yarn", "bun"]
            .into_iter()
            .find(|manager| named.is_some_and(|name| name.starts_with(manager)));
        Some(Self { manifest, manager: manager.unwrap_or("npm") })
    }

    fn script(&self, name: &str) -> Option<&str> {
        self.manifest["scripts"][name].as_str()
    }

    fn uses(&self, package: &str) -> bool {
        ["dependencies", "devDependencies"]
            .iter()
            .any(|list| !self.manifest[list][package].is_null())
    }

    fn has_workspaces(&self, folder: &Folder<'_>) -> bool {
        !self.manifest["workspaces"].is_null()
            || folder.mentions("pnpm-workspace.yaml", &["packages:"])
    }

    /// True in a project of another language that is built and run without Node.
    pub(super) fn is_only_for_developers(&self, folder: &Folder<'_>) -> bool {
        let is_needed = folder.first(languages::MANIFESTS) == Some(MANIFEST)
            || entries(&self.manifest["dependencies"]).next().is_some()
            || entries(&self.manifest["scripts"])
                .any(|(name, _)| has_word(name, "build postbuild postinstall start"))
            || self.has_workspaces(folder)
            || has_word(&folder.statements("Procfile"), "node npm npx pnpm yarn bun");
        let is_unlisted = LANGUAGE_LISTS.iter().any(|(file, mark)| {
            // The buildpack for Ruby installs Node by itself.
            folder.mentions(file, &[mark]) && !folder.mentions(file, &["node", "ruby"])
        });
        let tools: Vec<_> = entries(&self.manifest["devDependencies"]).collect();
        let only_checks =
            !tools.is_empty() && tools.iter().all(|(name, _)| has_word(name, CHECKERS));
        !is_needed && (is_unlisted || only_checks)
    }

    pub(super) fn install(&self, folder: &Folder<'_>, found: &mut Installers, facts: &mut Facts) {
        let manager = self.manager;
        found.packages.extend(["nodejs", "npm"]);
        let version =
            self.manifest["packageManager"].as_str().and_then(|name| name.split(['@', '+']).nth(1));
        let is_new_yarn = manager == "yarn"
            && (folder.mentions("yarn.lock", &["__metadata:"])
                || version.is_some_and(|number| !number.starts_with("1.")));
        // By default pnpm and Bun link to one store, through which a build would change other releases.
        let (package, usual, command) = match manager {
            "pnpm" => {
                let usual = if folder.mentions("pnpm-lock.yaml", &["lockfileVersion: '6"]) {
                    "8"
                } else {
                    "10"
                };
                (
                    "pnpm",
                    usual,
                    "CI=true pnpm install --prod=false --package-import-method=clone-or-copy",
                )
            }
            "yarn" if is_new_yarn => ("@yarnpkg/cli-dist", "4", "yarn install --immutable"),
            "yarn" => ("yarn", "1", "NODE_ENV=development yarn install --frozen-lockfile"),
            "bun" => ("bun", "1", "bun install --frozen-lockfile --backend=copyfile"),
            _ if folder.below("package-lock.json").next().is_some() => {
                ("", "", "npm ci --include=dev")
            }
            _ => ("", "", "npm install --include=dev"),
        };
        if !package.is_empty() {
            let wanted = format!("{package}@{}", version.unwrap_or(usual));
            // Yarn 1 would ignore the versions in a newer lock file.
            // Without `env`, dash would remember its path and run it again after the install.
            let check = if is_new_yarn {
                "env yarn --version 2>/dev/null | grep -v '^1[.]'".to_owned()
            } else {
                format!("command -v {manager}")
            };
            found.add_tool(
                &check,
                &format!("npm install --global --prefix .tools {}", quote(&wanted)),
            );
        }
        let inputs = "package.json package-lock.json pnpm-lock.yaml pnpm-workspace.yaml yarn.lock bun.lock bun.lockb bunfig.toml .npmrc .yarnrc .yarn patches prisma";
        found.add(folder, command, "node_modules", inputs);
        // There is no folder for a project without dependencies.
        found.commands.push("mkdir -p node_modules".to_owned());
        let has_hooks = entries(&self.manifest["scripts"])
            .any(|(name, _)| is_one_of(name, "preinstall install postinstall prepare"));
        if is_new_yarn
            || has_hooks
            || self.has_workspaces(folder)
            || folder.mentions(MANIFEST, &["\"file:", "\"link:"])
        {
            found.add_everything();
        }
        facts.took(MANIFEST, format!("the install with {manager}"));
        if let Some(script) =
            ["heroku-postbuild", "build"].into_iter().find(|name| self.script(name).is_some())
        {
            found.setup.push(format!("{manager} run {script}"));
            facts.took(MANIFEST, "the build");
        }
        if let Some(wanted) = text(&self.manifest["engines"]["node"]) {
            facts.took(
                MANIFEST,
                format!("asks for Node {wanted} (the server's package may be older)"),
            );
        }
    }

    pub(super) fn start(
        &self,
        folder: &Folder<'_>,
        found: &mut Installers,
        facts: &mut Facts,
        choices: &Choices,
    ) {
        let manager = self.manager;
        if facts.command(WEB).is_some() {
            return;
        }
        let published = text(&document(folder, "netlify.toml", facts)["build"]["publish"]);
        let generator = GENERATORS.iter().find(|(package, _)| self.uses(package));
        if let Some(line) = self.server() {
            facts.add_command(MANIFEST, WEB, &line);
        } else if let Some(line) = self.member(folder, facts, choices) {
            facts.add_command(MANIFEST, WEB, &line);
        } else if generator.is_some() || published.is_some() {
            let mut words = generator.map_or("", |(_, words)| words).split(' ').map(str::to_owned);
            let usual = words.next();
            found.served = published.or(usual).into_iter().chain(words).collect();
            return facts.took(MANIFEST, format!("a static site in {}", found.served[0]));
        } else if let Some(main) = self.manifest["main"]
            .as_str()
            .filter(|path| folder.has(path))
            .or(folder.first("server.js app.js index.js index.ts"))
        {
            facts.add_command(
                MANIFEST,
                WEB,
                &format!("{} {}", if manager == "bun" { "bun" } else { "node" }, quote(main)),
            );
        }
        if ["prestart", "start"]
            .iter()
            .filter_map(|name| self.script(name))
            .any(frameworks::migrates)
        {
            return;
        }
        let names = [
            "db:migrate:deploy",
            "db:deploy",
            "migrate:deploy",
            "db:migrate",
            "migration:run",
            "migrate",
        ];
        if let Some(name) = names
            .iter()
            .find(|name| self.script(name).is_some_and(|line| !is_for_development(line)))
        {
            facts.add_command(MANIFEST, RELEASE, &format!("{manager} run {name}"));
        } else if folder.has("prisma/migrations") {
            facts.add_command("prisma/migrations", RELEASE, "prisma migrate deploy");
        } else if self.script("db:push").is_some() {
            facts.warn(MANIFEST, format!("`db:push` can drop columns, so no deploy runs it; create the tables with `run web -- {manager} run db:push`"));
        }
    }

    pub(super) fn server(&self) -> Option<String> {
        // tidy: reads a project's scripts
        for name in ["start:prod", "start:production", "start"] {
            if let Some(line) = self.script(name).filter(|line| !is_for_development(line)) {
                let separator = if self.manager == "npm" { " --" } else { "" };
                let address = if line.ends_with("next start") {
                    format!("{separator} -H 127.0.0.1")
                } else {
                    String::new()
                };
                return Some(format!("{} run {name}{address}", self.manager));
            }
        }
        SERVERS.iter().find(|(package, _)| self.uses(package)).map(|(_, line)| (*line).to_owned())
    }

    /// The command of the workspace that has a server.
    fn member(&self, folder: &Folder<'_>, facts: &mut Facts, choices: &Choices) -> Option<String> {
        if !self.has_workspaces(folder) {
            return None;
        }
        let mut servers = Vec::new();
        for path in folder.named(MANIFEST) {
            let member = Self { manifest: document(folder, path, facts), manager: self.manager };
            if !member.uses("react-native") {
                servers.extend(
                    path.rsplit_once('/').map(|(dir, _)| dir.to_owned()).zip(member.server()),
                );
            }
        }
        let chosen =
            facts.choose_web(servers.iter().map(|(dir, _)| dir.clone()).collect(), choices)?;
        let (dir, line) = servers.iter().find(|(dir, _)| *dir == chosen)?;
        Some(format!("cd {} && exec {line}", quote(dir)))
    }
}
