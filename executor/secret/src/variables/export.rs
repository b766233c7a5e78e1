//! Writes the file of `env export`, and seeds a run from one.
//!
//! It is an ordinary env file. Its comments say where each value belongs, so that no other env file
//! can replace one in a recovery.

use std::path::Path;

use super::{
    env_file::{self, line_of},
    owned::{OwnedVariables, RunVariables, Seed},
};

/// Begins the lines of one env file, or of one of the next two.
const FROM: &str = "\n# From ";
const BY_HAND: &str = "levelhead env set";
const OVERRIDING: &str = "levelhead env set, also over boot.env";
/// Begins the names of the secrets.
const SECRETS: &str = "# Secrets: ";

/// One variable of a run. It has no `Debug`.
#[derive(PartialEq, Eq)]
#[expect(missing_docs, reason = "internal")]
pub struct Listed {
    pub name: String,
    pub value: String,
    pub is_secret: bool,
    /// Its env file, or `None` for a value of `env set`.
    pub file: Option<String>,
}

/// The text that follows the header. `rows` are in the order in which their files are read.
pub fn export_text(rows: &[Listed], run: &RunVariables) -> String {
    let secrets: Vec<_> = run.secret_names.iter().map(String::as_str).collect();
    let mut lines = vec![format!("{SECRETS}{}", secrets.join(" "))];

    let mut last = None;
    for row in rows {
        let by_hand = if run.overriding.contains(&row.name) { OVERRIDING } else { BY_HAND };
        let source = row.file.as_deref().unwrap_or(by_hand);
        if last.replace(source) != Some(source) {
            lines.push(format!("{FROM}{}", source.escape_debug()));
        }
        lines.push(line_of(&row.name, &row.value));
    }
    lines.join("\n") + "\n"
}

impl OwnedVariables {
    /// Takes all values of a run that has none yet from the export at `path`.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be read.
    pub fn import(&mut self, base_dir: &Path, path: &str) -> Result<(), env_file::EnvFileError> {
        // tidy: reads the file of `env export`
        let text = env_file::text_of(&base_dir.join(path))?;
        let run = &mut self.run;

        // The export stands for the file that it was copied over, unless it has a part for that.
        let mut files = vec![(path, env_file::parse(&text)?)];
        for (source, lines) in text.split(FROM).skip(1).filter_map(|part| part.split_once('\n')) {
            let entries = env_file::parse(lines)?;
            if ![BY_HAND, OVERRIDING].contains(&source) {
                files.push((source, entries));
                continue;
            }

            for entry in entries {
                let value = entry.template.unwrap_or_default().replace("$$", "$");
                run.overriding.extend((source == OVERRIDING).then(|| entry.name.clone()));

                // A value that was set since is the repair of a first deploy that failed.
                run.by_hand.entry(entry.name).or_insert(value);
            }
        }

        for (path, entries) in files {
            run.raw_files.insert(path.to_owned(), entries.clone());
            run.files.insert(path.to_owned(), entries);
        }
        let secrets = text.lines().filter_map(|line| line.strip_prefix(SECRETS));
        run.secret_names.extend(secrets.flat_map(str::split_whitespace).map(str::to_owned));
        self.seed = Seed { is_done: true, files: None, ..self.seed.clone() };
        Ok(())
    }
}
