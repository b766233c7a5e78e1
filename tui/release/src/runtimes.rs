//! Compares the versions of Python, Node, Ruby and Go that a project declares with those of a server.

use std::{collections::BTreeMap, fmt::Write as _, path::Path};

use driver_doctor::server_gaps::Facts;
use driver_project::runtimes::{self, Declared, Runtime};
use executor_source::{Snapshot, Store};
use reconciler_core::{desired::ClusterShape, id::GroupId};
use tui_text::command_hint::quoted;

const MICROMAMBA: &str =
    "https://github.com/mamba-org/micromamba-releases/releases/latest/download/micromamba-linux";
/// uv has no download of an earlier Python.
const OLDEST_OF_UV: &str = "3.8";

/// The declarations of one project for one runtime.
#[derive(Clone, Debug)]
pub(crate) struct Wanted {
    /// The groups that run the project with the same `PATH`.
    pub(crate) groups: Vec<GroupId>,
    pub(crate) runtime: Runtime,
    declared: Vec<Declared>,
    /// The value of `boot.source`.
    dir: String,
    /// The `PATH` of `boot.env`, which comes before the login's.
    path: Option<String>,
}

/// Reads the declarations of the groups that run from their source.
pub(crate) fn wanted(shape: &ClusterShape, base_dir: &Path) -> Vec<Wanted> {
    let mut all = Vec::<Wanted>::new();
    for group in shape.groups() {
        let Some(source) = group.spec.source() else { continue };
        let boot = &group.spec.boot;
        let install = source.install.iter().map(|install| &install.command);
        let has_uv =
            install.chain([&source.setup, &boot.command]).any(|argv| uv_fetches_python(argv));
        let path = boot.env.get("PATH").cloned();

        let declared = runtimes::declared(&base_dir.join(&source.dir));
        for declared in declared.chunk_by(|one, next| one.runtime == next.runtime) {
            let runtime = declared[0].runtime;
            if runtime == Runtime::Python && has_uv && !is_too_old_for_uv(declared) {
                continue;
            }
            let key = (runtime, &source.dir, &path);
            match all.iter_mut().find(|known| (known.runtime, &known.dir, &known.path) == key) {
                Some(known) => known.groups.push(group.group.clone()),
                None => all.push(Wanted {
                    groups: vec![group.group.clone()],
                    declared: declared.to_vec(),
                    runtime,
                    dir: source.dir.clone(),
                    path: path.clone(),
                }),
            }
        }
    }
    all
}

/// `uv pip` alone does not: it uses the environment that it finds.
fn uv_fetches_python(argv: &[String]) -> bool {
    argv.join(" ").split(['&', '|', ';', '\n']).any(|command| {
        let words = command.split([' ', '/', '(', ')', '"']);
        let words: Vec<_> =
            words.filter(|word| !word.is_empty() && !word.starts_with('-')).collect();
        words.windows(2).any(|pair| matches!(pair, ["uv", "sync" | "venv" | "run" | "python"]))
    })
}

fn is_too_old_for_uv(declared: &[Declared]) -> bool {
    let others = declared.iter().filter(|one| !one.accepts(&format!("{OLDEST_OF_UV}.999")));
    others.filter_map(Declared::example).any(|version| predates_uv(&version))
}

fn predates_uv(version: &str) -> bool {
    let numbers = |text: &str| text.split('.').flat_map(str::parse).collect::<Vec<u32>>();
    numbers(version) < numbers(OLDEST_OF_UV)
}

/// The start of a shell script that prints the server's version for each of `all`.
pub(crate) fn survey(all: &[Wanted]) -> String {
    let mut script =
        "echo; echo \"home=$HOME\"; echo \"path=$PATH\"; echo \"machine=$(uname -m)\"; ".to_owned();
    for (index, wanted) in all.iter().enumerate() {
        let command = match wanted.runtime {
            Runtime::Python => "python3 --version",
            Runtime::Node => "node --version",
            Runtime::Ruby => "ruby -e 'print RUBY_VERSION'",
            // Only Go 1.21 and later knows the second variable.
            Runtime::Go => "go env GOVERSION GOTOOLCHAIN",
        };
        let path =
            wanted.path.as_ref().map(|path| format!("PATH={}:$PATH; ", quoted(path.as_ref())));
        let path = path.unwrap_or_default();
        _ = write!(script, "echo version{index}=$({path}timeout 5 {command} 2>/dev/null); ");
    }
    script
}

/// One warning for each of `all` that the server does not satisfy. `facts` are the output of [`survey`].
pub(crate) fn mismatches(all: &[Wanted], facts: &Facts<'_>) -> Vec<String> {
    let answers = all.iter().enumerate();
    answers
        .filter_map(|(index, wanted)| wanted.mismatch(facts.get(&format!("version{index}")), facts))
        .collect()
}

impl Wanted {
    /// False if `live` was installed with the same declarations, inputs and `PATH`. `taken` has the
    /// current snapshot of each folder.
    pub(crate) fn differs_from(
        &self,
        live: &ClusterShape,
        store: &Store,
        taken: &BTreeMap<String, Snapshot>,
    ) -> bool {
        let Some(group) = self.groups.iter().find_map(|name| live.group(name)) else { return true };
        let (Some(source), Some(now)) = (group.spec.source(), taken.get(&self.dir)) else {
            return true;
        };
        if group.spec.boot.env.get("PATH") != self.path.as_ref() {
            return true;
        }
        // A release from another checkout is not in this store.
        let Some(Ok(Some(before))) = source.snapshot.map(|id| store.read(&id)) else { return true };

        let inputs = source.install.into_iter().flat_map(|install| install.inputs);
        let mut files: Vec<_> = inputs.filter(|input| input != ".").collect();
        files.extend(self.declared.iter().map(|declared| declared.source.to_owned()));
        before.only(&files) != now.clone().only(&files)
    }

    fn mismatch(&self, answer: &str, facts: &Facts<'_>) -> Option<String> {
        // Go then downloads the release that `go.mod` asks for.
        if self.runtime == Runtime::Go && answer.ends_with("auto") {
            return None;
        }
        // A runtime that is not installed is a missing package, or is not used.
        let version = answer.trim_start_matches(|c: char| !c.is_ascii_digit()).split(' ').next()?;
        let declared = self.declared.iter().find(|declared| !declared.accepts(version))?;

        let groups: Vec<_> = self.groups.iter().map(|group| format!("`{group}`")).collect();
        let source = Path::new(&self.dir).join(declared.source);
        Some(format!(
            "{} asks for {} {}, but the server has {version} for {}\n{}",
            source.strip_prefix(".").unwrap_or(&source).display(),
            self.runtime,
            declared.wanted,
            groups.join(", "),
            self.next_step(facts)
        ))
    }

    /// A version that satisfies every declaration. A series such as `22` stands for its latest release.
    fn version_to_install(&self) -> Option<String> {
        let is_accepted = |version: &str| self.declared.iter().all(|one| one.accepts(version));
        let example =
            self.declared.iter().filter_map(Declared::example).find(|v| is_accepted(v))?;

        let numbers = if self.runtime == Runtime::Node { 1 } else { 2 };
        let series = example.split('.').take(numbers).collect::<Vec<_>>().join(".");
        Some(if is_accepted(&format!("{series}.999")) { series } else { example })
    }

    fn next_step(&self, facts: &Facts<'_>) -> String {
        let Some(version) = self.version_to_install() else {
            return "  Install a version that the project's files agree on, and put its folder first in `boot.env.PATH`.".to_owned();
        };
        let name = self.runtime.to_string().to_lowercase();
        let packages = match self.runtime {
            Runtime::Python if !is_too_old_for_uv(&self.declared) => {
                let version = if predates_uv(&version) { OLDEST_OF_UV } else { &version };
                return format!(
                    "  To let uv fetch it, create the environment in `boot.install` with this, in place of `python3 -m venv .venv`:\n    \
                     python3 -m venv .uv && .uv/bin/pip install uv && .uv/bin/uv venv --seed --python {version} .venv"
                );
            }
            // conda-forge has few releases of Ruby, and those do not build gems with the system's libraries.
            Runtime::Python | Runtime::Ruby => {
                return format!(
                    "  Declare the server's version instead, or write a Dockerfile with `FROM {name}:{version}`, for which `init` writes a new cluster file."
                );
            }
            Runtime::Node => format!("nodejs={version}"),
            Runtime::Go => format!("go={version} c-compiler"),
        };

        let machine = facts.get("machine").replace("x86_64", "64");
        let path = self.path.as_deref().unwrap_or(facts.get("path"));
        format!(
            "  To install it, run this on each server:\n    \
             curl -fLo ~/micromamba-bin {MICROMAMBA}-{machine} && chmod +x ~/micromamba-bin\n    \
             ~/micromamba-bin create -y -p ~/{name}-{version} -c conda-forge {packages}\n  \
             Then set `boot.env.PATH = \"{}/{name}-{version}/bin:{path}\"`.",
            facts.get("home")
        )
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, process::Command};

    use super::*;

    fn project(files: &[(&str, &str)]) -> Wanted {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in files {
            fs::write(dir.path().join(name), text).unwrap();
        }
        let declared = runtimes::declared(dir.path());
        let groups = vec!["web".parse().unwrap()];
        Wanted { groups, runtime: declared[0].runtime, declared, dir: ".".into(), path: None }
    }

    fn warning(files: &[(&str, &str)], answer: &str) -> String {
        let output = format!("home=/home/a\npath=/bin\nmachine=x86_64\nversion0={answer}");
        mismatches(&[project(files)], &Facts::of(&output)).concat()
    }

    #[test]
    fn a_mismatch_names_both_versions_the_file_and_the_next_step() {
        let said = warning(&[(".python-version", "3.11.4")], "Python 3.13.5");
        let start = ".python-version asks for Python 3.11.4, but the server has 3.13.5 for `web`\n";
        assert!(said.starts_with(start) && said.ends_with("--python 3.11 .venv"), "{said}");

        let said = warning(&[("package.json", r#"{"engines":{"node":">=22.12"}}"#)], "v20.19.2");
        assert!(said.contains("linux-64 ") && said.contains("conda-forge nodejs=22\n"), "{said}");
        assert!(said.ends_with("`boot.env.PATH = \"/home/a/node-22/bin:/bin\"`."), "{said}");

        let said = warning(&[(".ruby-version", "3.3"), ("Gemfile", "ruby '3.3.1'")], "3.3.8");
        assert!(said.starts_with("Gemfile") && said.contains("`FROM ruby:3.3.1`"), "{said}");

        let said = warning(&[(".python-version", "3.9"), ("runtime.txt", "python-3.7.1")], "3.9.2");
        assert!(said.starts_with("runtime.txt") && said.contains("agree on"), "{said}");
    }

    #[test]
    fn uv_is_suggested_only_for_a_python_that_it_has() {
        assert!(warning(&[(".python-version", "3.7.1")], "3.13.5").contains("`FROM python:3.7`"));
        let range = "[project]\nrequires-python = '>=3.6,<3.11'";
        assert!(warning(&[("pyproject.toml", range)], "3.13.5").contains("--python 3.8 "));
    }

    #[test]
    fn a_runtime_that_fits_or_gives_no_version_is_no_mismatch() {
        for answer in ["v22.1.0", "", "v23.0.0-nightly"] {
            assert_eq!(warning(&[(".nvmrc", "22")], answer), "");
        }
    }

    #[test]
    fn go_is_too_old_only_if_it_downloads_no_toolchain() {
        let warns = |answer| warning(&[("go.mod", "go 1.24.2")], answer).contains("go=1.24 ");
        assert!(warns("go1.19.8") && warns("go1.22.2 local"));
        assert!(!warns("go1.22.2 auto") && !warns("go1.25.0 local"));
    }

    #[test]
    fn uv_fetches_python_only_when_it_creates_the_environment() {
        let fetches = |line: &str| uv_fetches_python(&[line.to_owned()]);
        assert!(fetches("cd api&&uv -q sync --frozen") && fetches(".uv/bin/uv venv -p 3.9"));
        assert!(!fetches("python3 -m venv .venv && pip install uv && uv pip install -r a.txt"));
        assert!(!fetches("pip install uv && python -m uvicorn run:app"));
    }

    #[test]
    fn the_survey_asks_the_program_on_the_path_of_the_group() {
        let dir = tempfile::Builder::new().prefix("a b").tempdir().unwrap();
        std::os::unix::fs::symlink("/bin/echo", dir.path().join("ruby")).unwrap();
        let path = Some(dir.path().display().to_string());
        let script = survey(&[Wanted { path, ..project(&[(".ruby-version", "3.3")]) }]);
        let output = Command::new("sh").args(["-c", &script]).output().unwrap().stdout;
        assert!(String::from_utf8(output).unwrap().ends_with("print RUBY_VERSION\n"));
    }
}
