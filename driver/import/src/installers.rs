//! Finds out how a project installs its dependencies, and what it builds for each release.

use std::{
    collections::BTreeSet,
    fs,
    path::{Component, Path, PathBuf},
};

/// The input of a project that installs its own code too.
const EVERYTHING: &str = ".";

/// The values of `boot.install` and `boot.setup`.
#[derive(Default)]
pub(super) struct Installers {
    dir: PathBuf,
    pub(super) commands: Vec<&'static str>,
    pub(super) inputs: BTreeSet<String>,
    pub(super) creates: Vec<&'static str>,
    pub(super) setup: Vec<&'static str>,
    /// The variables that the install and the nodes need.
    pub(super) env: Vec<(&'static str, &'static str)>,
}

impl Installers {
    pub(super) fn of(dir: &Path) -> Self {
        let mut found = Self { dir: dir.to_owned(), ..Self::default() };
        found.node();
        found.python();
        found.ruby();
        if found.inputs.contains(EVERYTHING) {
            found.inputs.retain(|input| input == EVERYTHING);
        }
        found
    }

    fn has(&self, file: &str) -> bool {
        self.dir.join(file).exists()
    }

    fn text(&self, file: impl AsRef<Path>) -> String {
        let path = self.dir.join(file);
        let bytes = if path.is_file() { fs::read(path).unwrap_or_default() } else { Vec::new() };
        String::from_utf8_lossy(&bytes).into_owned()
    }

    fn mentions(&self, file: impl AsRef<Path>, words: &[&str]) -> bool {
        let text = self.text(file);
        let mut lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
        lines.any(|line| words.iter().any(|word| line.contains(word)))
    }

    /// Adds an installer with those of `files` that exist and that git does not ignore by name.
    fn add(&mut self, command: &'static str, creates: &'static str, files: &[&str]) {
        self.commands.push(command);
        self.creates.push(creates);
        let ignored = self.text(".gitignore");
        for file in files {
            if self.has(file) && ignored.lines().all(|line| line.trim().trim_matches('/') != *file)
            {
                self.inputs.insert((*file).to_owned());
            }
        }
    }

    fn add_everything_if(&mut self, file: &str, words: &[&str]) {
        if self.mentions(file, words) {
            self.inputs.insert(EVERYTHING.to_owned());
        }
    }

    fn python(&mut self) {
        if self.has("uv.lock") {
            self.add(
                "uv sync --frozen --no-dev",
                ".venv",
                &["pyproject.toml", "uv.lock", "uv.toml", ".python-version"],
            );
            self.add_everything_if("uv.lock", &["{ editable =", "{ directory =", "{ path ="]);
            // `uv run` must not change an environment that releases share.
            self.env.push(("UV_NO_SYNC", "1"));
        } else if self.has("requirements.txt") {
            self.add(
                "python3 -m venv .venv && .venv/bin/pip install -r requirements.txt",
                ".venv",
                &[],
            );
            self.add_requirements(Path::new("requirements.txt"));
        } else {
            return;
        }
        // The working directory is an empty path, which cannot be listed.
        let mut folders = fs::read_dir(self.dir.join(".")).into_iter().flatten().flatten();
        let has_static_files = folders.any(|folder| {
            self.mentions(Path::new(&folder.file_name()).join("settings.py"), &["STATIC_ROOT"])
        });
        if self.has("manage.py")
            && has_static_files
            && !self.mentions("Procfile", &["collectstatic"])
        {
            self.setup.push("python manage.py collectstatic --noinput");
        }
    }

    /// Adds a file of pip, and those that it includes.
    fn add_requirements(&mut self, file: &Path) {
        if !self.inputs.insert(file.to_string_lossy().into_owned()) {
            return;
        }
        for line in self.text(file).lines() {
            let line =
                line.trim_start_matches('\u{feff}').split('#').next().unwrap_or_default().trim();
            let flags = ["--requirement", "--constraint", "-r", "-c"];
            let included = flags.iter().find_map(|flag| line.strip_prefix(flag));
            let included =
                included.map(|path| path.trim_start_matches([' ', '=']).trim_start_matches("./"));
            let is_below = |path: &str| {
                Path::new(path).components().all(|part| matches!(part, Component::Normal(_)))
            };
            let is_remote =
                ["http://", "https://", "ssh://"].iter().any(|scheme| line.contains(scheme));
            let is_local = [".", "-e", "--editable", "-f", "--find-links"]
                .iter()
                .any(|start| line.starts_with(start));
            match included {
                _ if is_remote => {}
                Some(path) if is_below(path) => self.add_requirements(&file.with_file_name(path)),
                _ if is_local || line.contains('/') => {
                    self.inputs.insert(EVERYTHING.to_owned());
                }
                Some(_) | None => {}
            }
        }
    }

    fn node(&mut self) {
        // npm makes no folder for a project without dependencies.
        let installers = [
            ("pnpm-lock.yaml", "pnpm install --frozen-lockfile --prod=false"),
            ("yarn.lock", "NODE_ENV=development yarn install --frozen-lockfile"),
            ("package-lock.json", "npm ci --include=dev && mkdir -p node_modules"),
            ("package.json", "npm install --include=dev && mkdir -p node_modules"),
        ];
        let Some((lock, command)) = installers.into_iter().find(|(file, _)| self.has(file)) else {
            return;
        };
        self.add(
            command,
            "node_modules",
            &["package.json", lock, ".npmrc", ".yarnrc.yml", "patches", "prisma"],
        );
        let own_code =
            ["\"workspaces\"", "\"file:", "\"link:", "\"workspace:", "install\":", "\"prepare\":"];
        self.add_everything_if("package.json", &own_code);
        if self.mentions("package.json", &["\"build\""]) {
            self.setup.push("npm run build --if-present");
        }
    }

    fn ruby(&mut self) {
        if !self.has("Gemfile") {
            return;
        }
        self.add(
            "bundle install && mkdir -p vendor/bundle",
            "vendor/bundle",
            &["Gemfile", "Gemfile.lock", ".ruby-version", "vendor/cache"],
        );
        self.add_everything_if("Gemfile", &["gemspec", "path:", ":path", "eval_gemfile"]);
        self.env.push(("BUNDLE_PATH", "vendor/bundle"));
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::Installers;

    fn found(files: &[(&str, &str)]) -> String {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("sub")).unwrap();
        for (name, text) in files {
            fs::write(dir.path().join(name), text).unwrap();
        }
        let Installers { inputs, creates, setup, .. } = Installers::of(dir.path());
        format!("{} -> {}; {}", Vec::from_iter(inputs).join(" "), creates.join(" "), setup.len())
    }

    #[test]
    fn each_installer_gets_the_files_that_it_reads() {
        let included =
            [("requirements.txt", "-r sub/a.txt\r\n"), ("sub/a.txt", "-c b.txt\n-r a.txt")];
        assert_eq!(found(&included), "requirements.txt sub/a.txt sub/b.txt -> .venv; 0");
        assert_eq!(found(&[("requirements.txt", "-e .")]), ". -> .venv; 0");
        let django = [
            ("uv.lock", ""),
            ("pyproject.toml", ""),
            ("manage.py", ""),
            ("sub/settings.py", "STATIC_ROOT = 1"),
        ];
        assert_eq!(found(&django), "pyproject.toml uv.lock -> .venv; 1");
        let node = [
            ("package.json", r#"{"scripts": {"build": "tsc"}}"#),
            (".npmrc", ""),
            (".gitignore", ".npmrc"),
        ];
        assert_eq!(found(&node), "package.json -> node_modules; 1");
        assert_eq!(
            found(&[("Gemfile", ""), ("Gemfile.lock", "")]),
            "Gemfile Gemfile.lock -> vendor/bundle; 0"
        );
    }
}
