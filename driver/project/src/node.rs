//! Reads `package.json`.

use serde_json::Value;
use shell_words::quote;

use crate::{
    Basis::{Declared, Guessed},
    Facts, Folder, RELEASE, WEB, frameworks,
    languages::{self, EVERYTHING, Installers},
    meaning::is_for_development,
    platforms::document,
};

const MANIFEST: &str = "package.json";
const INPUTS: &str = "package.json package-lock.json pnpm-lock.yaml pnpm-workspace.yaml yarn.lock bun.lock bun.lockb bunfig.toml .npmrc .yarnrc .yarn patches prisma";
// By default pnpm and Bun link to one store, through which a build would change other releases.
const PNPM: &str = "CI=true pnpm install --prod=false --package-import-method=clone-or-copy";
const BUN: &str = "bun install --frozen-lockfile --backend=copyfile";
const MIGRATIONS: &str =
    "db:migrate:deploy db:deploy migrate:deploy db:migrate migration:run migrate";
/// The packages whose build leaves a server, and its command.
const SERVERS: [(&str, &str); 4] = [
    ("next", "next start -H 127.0.0.1"),
    ("nuxt", "node .output/server/index.mjs"),
    ("@sveltejs/adapter-node", "node build"),
    ("@astrojs/node", "node dist/server/entry.mjs"),
];
/// Those whose build leaves files, and the arguments of `serve-files`.
const GENERATORS: [(&str, &str); 6] = [
    ("@11ty/eleventy", "_site"),
    ("@docusaurus/core @sveltejs/adapter-static", "build"),
    ("astro", "dist"),
    ("gatsby", "public"),
    ("react-scripts", "build --fallback index.html"),
    ("@vue/cli-service parcel vite", "dist --fallback index.html"),
];

pub(super) struct Package {
    manifest: Value,
    manager: &'static str,
}

impl Package {
    /// Reads the manifest `file` of the project, or of one of its workspaces.
    pub(super) fn read(folder: &Folder, file: &str, facts: &mut Facts) -> Option<Self> {
        let manifest = document(folder, folder.first(file)?, facts);
        let lock = folder.first("pnpm-lock.yaml yarn.lock bun.lock bun.lockb");
        let named = manifest["packageManager"].as_str().or(lock).unwrap_or_default();
        let manager = ["pnpm", "yarn", "bun"].into_iter().find(|name| named.starts_with(name));
        Some(Self { manifest, manager: manager.unwrap_or("npm") })
    }

    /// The first of the space-separated scripts that exists and is not for development, with its text.
    fn script<'a>(&self, names: &'a str) -> Option<(&'a str, &str)> {
        let scripts = &self.manifest["scripts"];
        let mut all = names.split(' ').filter_map(|name| Some((name, scripts[name].as_str()?)));
        all.find(|(name, line)| name.ends_with("build") || !is_for_development(line))
    }

    fn uses(&self, packages: &str) -> bool {
        let lists = [&self.manifest["dependencies"], &self.manifest["devDependencies"]];
        packages.split(' ').any(|package| lists.iter().any(|list| !list[package].is_null()))
    }

    /// False in a project of another language that has only tools for its developers here.
    pub(super) fn is_needed(&self, folder: &Folder) -> bool {
        matches!(languages::manifest(folder), Some(MANIFEST | "Gemfile"))
            || self.manifest["dependencies"].as_object().is_some_and(|all| !all.is_empty())
            || self.script("build heroku-postbuild postinstall").is_some()
    }

    pub(super) fn install(&self, folder: &Folder, found: &mut Installers, facts: &mut Facts) {
        let manager = self.manager;
        let is_new_yarn = folder.mentions("yarn.lock", &["__metadata:"]);
        let is_old_pnpm = folder.mentions("pnpm-lock.yaml", &["lockfileVersion: '6"]);
        let (package, usual, command) = match manager {
            "pnpm" => ("pnpm", if is_old_pnpm { "8" } else { "10" }, PNPM),
            "yarn" if is_new_yarn => ("@yarnpkg/cli-dist", "4", "yarn install --immutable"),
            "yarn" => ("yarn", "1", "NODE_ENV=development yarn install --frozen-lockfile"),
            "bun" => ("bun", "1", BUN),
            _ if folder.has_files("package-lock.json") => ("", "", "npm ci --include=dev"),
            _ => ("", "", "npm install --include=dev"),
        };

        found.add_packages("nodejs npm");
        if !package.is_empty() {
            let declared = self.manifest["packageManager"].as_str().unwrap_or_default();
            let wanted =
                format!("{package}@{}", declared.split(['@', '+']).nth(1).unwrap_or(usual));
            let install = format!("npm install --global --prefix .tools {}", quote(&wanted));
            // Yarn 1 would ignore the versions in a newer lock file.
            // Without `env`, dash would remember its path and run it again after the install.
            let is_new = "env yarn --version 2>/dev/null | grep -v '^1[.]'";
            let is_there = format!("command -v {manager}");
            found.add_tool(if is_new_yarn { is_new } else { &is_there }, &install);
        }

        // There is no folder for a project without dependencies.
        found.add(folder, &format!("{command}\nmkdir -p node_modules"), "node_modules", INPUTS);
        if is_new_yarn
            || self.script("preinstall install postinstall prepare").is_some()
            || folder.mentions("pnpm-workspace.yaml", &["packages:"])
            || folder.mentions(MANIFEST, &["\"file:", "\"link:", "\"workspaces\""])
        {
            found.inputs.insert(EVERYTHING.to_owned());
        }
        facts.took(MANIFEST, format!("the install with {manager}"));

        if let Some((name, _)) = self.script("heroku-postbuild build") {
            found.setup.push(format!("{manager} run {name}"));
            facts.took(MANIFEST, "the build");
        }
    }

    pub(super) fn start(&self, folder: &Folder, found: &mut Installers, facts: &mut Facts) {
        let manager = self.manager;
        let main = self.manifest["main"].as_str().filter(|path| folder.has(path));
        let generator = GENERATORS.iter().find(|(packages, _)| self.uses(packages));
        // SvelteKit builds with Vite, but only its adapter decides what the build leaves.
        let needs_adapter = self.uses("@sveltejs/kit") && !self.uses("@sveltejs/adapter-static");
        if let Some(line) = self.server() {
            facts.add_command(Declared(MANIFEST), WEB, &line);
        } else if let Some(line) = self.member(folder, facts) {
            facts.add_command(Guessed(MANIFEST), WEB, &line);
        } else if let Some((_, arguments)) = generator
            && !needs_adapter
        {
            found.served = Some((*arguments).to_owned());
        } else if let Some(main) = main.or(folder.first("server.js app.js index.js index.ts")) {
            let program = if manager == "bun" { "bun" } else { "node" };
            facts.add_command(Guessed(MANIFEST), WEB, &format!("{program} {}", quote(main)));
        } else {
            let netlify = document(folder, "netlify.toml", facts);
            found.served = netlify["build"]["publish"].as_str().map(str::to_owned);
        }

        let mut at_start = ["prestart", "start"].into_iter().filter_map(|name| self.script(name));
        if at_start.any(|(_, line)| frameworks::migrates(line)) {
            return;
        }
        if let Some((name, _)) = self.script(MIGRATIONS) {
            facts.add_command(Guessed(MANIFEST), RELEASE, &format!("{manager} run {name}"));
        } else if folder.has("prisma/migrations") {
            facts.add_command(Guessed("prisma/migrations"), RELEASE, "prisma migrate deploy");
        }
    }

    fn server(&self) -> Option<String> {
        // tidy: reads a project's scripts
        let Some((name, line)) = self.script("start:prod start:production start") else {
            let (_, line) = SERVERS.iter().find(|(package, _)| self.uses(package))?;
            return Some((*line).to_owned());
        };
        let address = match (line.ends_with("next start"), self.manager) {
            (true, "npm") => " -- -H 127.0.0.1",
            (true, _) => " -H 127.0.0.1",
            (false, _) => "",
        };
        Some(format!("{} run {name}{address}", self.manager))
    }

    /// The command of the workspace that has a server.
    fn member(&self, folder: &Folder, facts: &mut Facts) -> Option<String> {
        if self.manifest["workspaces"].is_null() && !folder.has("pnpm-workspace.yaml") {
            return None;
        }

        let mut folders = Vec::new();
        let mut lines = Vec::new();
        for path in folder.named(MANIFEST) {
            let member = Self::read(folder, path, facts);
            let member = member.filter(|member| !member.uses("react-native"));
            if let Some(line) = member.and_then(|member| member.server()) {
                folders.push(Folder::parent(path).to_owned());
                lines.push(line);
            }
        }

        let chosen = facts.choose_web(&folders)?;
        let line = &lines[folders.iter().position(|dir| *dir == chosen)?];
        Some(format!("cd {} && exec {line}", quote(&chosen)))
    }
}
