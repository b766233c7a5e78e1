//! Guesses which files are the code of a group without `watch`.
//!
//! Programs write their data beside their code under any name, so only known kinds of file count.

use std::{
    env,
    ffi::OsStr,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use executor_source::watch::is_scratch;

use super::{program, walk};

/// The extensions of source files, templates and settings.
const SOURCES: &str = "astro bash c cc cfg cjs clj cpp cr cs cts dart ejs erb erl ex exs fs go \
    graphql groovy h haml hbs heex hpp hs html ini j2 java jinja jinja2 jl js jsx kt lua mjs ml mts \
    nim php pl pm properties proto pug py r rake rb rs ru scala sh slim svelte swift tmpl toml ts \
    tsx twig vue yaml yml zig zsh";
/// Settings whose extension is also that of data.
const SETTINGS: &str = "appsettings.json caddyfile composer.json config.json gemfile go.mod \
    package.json requirements.txt settings.json";
/// The extensions that count only for a file that the command names.
const ARGUMENTS: &str = "cnf conf dll jar war wasm";
/// Folders of dependencies and of output.
const GENERATED: &str = "__pycache__ _build build coverage dist htmlcov log logs node_modules out \
    outputs site-packages staticfiles target tmp uploads vendor venv wandb";

/// The code below `dir`, apart from `excluded` folders.
pub(super) fn in_folder(dir: &Path, excluded: &[PathBuf]) -> Vec<PathBuf> {
    // The folders in a home directory are other projects.
    let is_project = !env::home_dir().is_some_and(|home| home.starts_with(dir));
    let enters = |folder: &Path| {
        is_project
            && !folder.file_name().is_some_and(is_generated)
            && !excluded.iter().any(|other| other == folder)
    };
    let mut files = walk::files(dir, walk::ENTRIES_MAX, enters);
    files.retain(|file| is_source(file) && !is_scratch(file));
    files
}

/// The programs, scripts and settings below `dir` that `command` names, even if they are ignored.
pub(super) fn in_command(dir: &Path, command: &[String]) -> Vec<PathBuf> {
    let line = command.join(" ");
    // In `tsc && node dist/app.js`, the node writes that file itself.
    let may_build = line.contains("&&") || line.contains(';');
    let is_code = |file: &PathBuf| {
        let Ok(inner) = file.strip_prefix(dir) else { return false };
        let Ok(found) = file.metadata() else { return false };
        let is_program = found.permissions().mode() & 0o100 != 0 && file.extension().is_none();
        let is_built = !is_source(file) || inner.iter().any(is_generated);
        found.is_file()
            && (is_source(file) || is_program || is_listed(ARGUMENTS, file.extension()))
            && !(may_build && is_built)
    };
    let words = command.iter().map(String::as_str).chain(program::words(&line));
    words.map(|word| dir.join(word).components().collect()).filter(is_code).collect()
}

fn is_source(file: &Path) -> bool {
    is_listed(SOURCES, file.extension()) || is_listed(SETTINGS, file.file_name())
}

fn is_generated(folder: &OsStr) -> bool {
    folder.as_encoded_bytes().first() == Some(&b'.') || is_listed(GENERATED, Some(folder))
}

fn is_listed(list: &str, name: Option<&OsStr>) -> bool {
    name.is_some_and(|name| list.split(' ').any(|known| name.eq_ignore_ascii_case(known)))
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, process::Command};

    use super::*;

    #[test]
    fn code_is_told_from_data_output_and_ignored_files() {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path();
        let script = "mkdir src dist node_modules .venv pg state
            touch app.py src/view.html src/gen.py src/.#a.py db.sqlite3 app.log todos.json redis.conf
            touch dist/a.js node_modules/a.js .venv/a.py pg/postgresql.conf state/edit.toml serve
            chmod +x serve; ln -s . loop; printf 'gen.py\\nserve' > .gitignore";
        assert!(
            Command::new("sh").args(["-ec", script]).current_dir(dir).status().unwrap().success()
        );
        let names = |files: Vec<PathBuf>| {
            let names = files.iter().map(|file| file.strip_prefix(dir).unwrap().to_str().unwrap());
            Vec::from_iter(names.collect::<BTreeSet<_>>()).join(" ")
        };
        assert_eq!(names(in_folder(dir, &[dir.join("state")])), "app.py src/view.html");
        for (command, expected) in [
            ("./serve --config=redis.conf todos.json >app.log", "redis.conf serve"),
            ("/bin/sh dist/a.js", "dist/a.js"),
            ("make && ./serve dist/a.js app.py", "app.py"),
        ] {
            assert_eq!(names(in_command(dir, &[command.to_owned()])), expected);
        }
    }
}
