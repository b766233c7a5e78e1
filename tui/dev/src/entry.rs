//! Finds the file that a command really runs, which may be a compiler's output that git ignores.

use std::{
    ffi::OsStr,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use executor_source::{scan::normalized, watch::is_scratch};

const SCRIPTS: &str = "cjs dll exs jar jl js lua mjs mts php pl py R rb ru sh ts tsx war wasm";

/// The program of `words` if that is in `project`, or else its script. `dir` is the working directory.
///
/// Later arguments are left out, since they may be the program's data.
pub(crate) fn file_of(words: &[String], dir: &Path, project: &Path) -> Option<PathBuf> {
    let (program, arguments) = words.split_first()?;
    let own = normalized(&dir.join(program));
    let file = if program.contains('/') && is_code(&own, project) {
        own
    } else {
        let paths = arguments.iter().filter(|word| !word.starts_with('-'));
        // Node adds these itself.
        let forms =
            paths.flat_map(|word| ["", ".js", "/index.js"].map(|end| format!("{word}{end}")));
        forms.map(|word| normalized(&dir.join(word))).find(|path| is_script(path))?
    };
    is_code(&file, project).then_some(file)
}

/// False for a data file, such as that of `json-server db.json`.
fn is_script(file: &Path) -> bool {
    let is_known = |end: &OsStr| SCRIPTS.split(' ').any(|known| end == known);
    let Ok(found) = file.metadata() else { return false };
    found.is_file() && file.extension().map_or(found.mode() & 0o111 != 0, is_known)
}

/// False for the tools in `node_modules` or in a virtual environment.
fn is_code(file: &Path, project: &Path) -> bool {
    let mut inside = file.ancestors().take_while(|path| *path != project);
    file.starts_with(project)
        && file.is_file()
        && inside.all(|path| !is_scratch(path) && !path.join("pyvenv.cfg").exists())
}

/// A pattern for `file` and the files that it probably loads: those of its kind, below the top folder
/// that it is in. A program without an extension stands alone.
pub(crate) fn pattern(file: &Path, project: &Path) -> Option<String> {
    let literal = |path: &Path| path.to_string_lossy().replace('[', "\\[").replace('{', "\\{");
    let file = file.strip_prefix(project).ok()?;
    let top = file.ancestors().skip(1).filter(|folder| !folder.as_os_str().is_empty()).last();
    Some(match (top, file.extension()) {
        (Some(top), Some(extension)) => format!("/{}/**/*.{}", literal(top), extension.display()),
        _ => format!("/{}", literal(file)),
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_program_or_its_script_is_found_but_not_its_data() {
        let dir = tempfile::tempdir().unwrap();
        let project = dir.path();
        for file in [
            "dist/src/main.js",
            "dist/index.js",
            "bin/app",
            "data.json",
            "node_modules/.bin/x",
            "env/pyvenv.cfg",
            "env/bin/python",
            "app.py",
        ] {
            fs::create_dir_all(project.join(file).parent().unwrap()).unwrap();
            fs::write(project.join(file), "").unwrap();
        }
        for (line, expected) in [
            ("node --enable-source-maps dist/src/main.js data.json", Some("/dist/**/*.js")),
            ("node dist/src/main", Some("/dist/**/*.js")),
            ("node dist", Some("/dist/**/*.js")),
            ("./bin/app data.json", Some("/bin/app")),
            ("env/bin/python app.py", Some("/app.py")),
            ("node node_modules/.bin/x data.json", None),
            ("json-server data.json", None),
            ("sleep 600", None),
        ] {
            let words: Vec<_> = line.split(' ').map(str::to_owned).collect();
            let found = file_of(&words, project, project).and_then(|file| pattern(&file, project));
            assert_eq!(found.as_deref(), expected, "{line}");
        }
    }
}
