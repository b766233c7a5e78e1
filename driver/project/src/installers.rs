//! How a project that runs from its source is installed and built.

use std::collections::BTreeSet;

use super::Folder;

/// The input of a project that installs its own code too.
const EVERYTHING: &str = ".";

/// The values of `packages`, `boot.install` and `boot.setup`.
#[derive(Default)]
pub struct Installers {
    pub packages: BTreeSet<&'static str>,
    pub commands: Vec<String>,
    inputs: BTreeSet<String>,
    pub creates: BTreeSet<&'static str>,
    pub setup: Vec<String>,
    /// For a static site, the arguments of `serve-files`.
    pub served: Vec<String>,
}

impl Installers {
    /// Adds an installer with those of the space-separated `files` that are shipped.
    pub fn add(&mut self, folder: &Folder<'_>, command: &str, creates: &'static str, files: &str) {
        self.commands.push(command.to_owned());
        self.creates.insert(creates);
        let shipped = files.split_whitespace().filter(|file| folder.below(file).next().is_some());
        self.inputs.extend(shipped.map(str::to_owned));
        self.packages.insert("ca-certificates");
    }

    /// Gets a package manager that Debian lacks into `.tools/bin`, unless the command `check` finds it on the server.
    pub(super) fn add_tool(&mut self, check: &str, install: &str) {
        self.commands.push("mkdir -p .tools/bin && PATH=$PWD/.tools/bin:$PATH".to_owned());
        self.commands.push(format!("{check} || ({install})"));
        self.creates.insert(".tools");
    }

    /// Returns false if it is an input already.
    pub(super) fn add_input(&mut self, file: &str) -> bool {
        self.inputs.insert(file.to_owned())
    }

    pub(super) fn add_everything(&mut self) {
        self.add_input(EVERYTHING);
    }

    pub fn inputs(&self) -> Vec<&str> {
        if self.inputs.contains(EVERYTHING) {
            return vec![EVERYTHING];
        }
        self.inputs.iter().map(String::as_str).collect()
    }
}
