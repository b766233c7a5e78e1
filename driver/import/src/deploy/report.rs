//! Tells the user what was guessed, what was not used, and which secrets are missing.

use std::{fmt::Write as _, path::Path};

use driver_project::{
    Facts, Folder, Secret, dockerfile, env_files,
    meaning::{self, base_name, has_word, is_one_of},
    outcome::{Note, Question, Rank},
};
use reconciler_core::tree::CollectTree as _;

use crate::Imported;

/// The files of platforms, besides Dockerfiles, Compose files and Procfiles.
const PLATFORM_FILES: &str = "app.json app.yaml fly.toml heroku.yml render.yaml railway.json railway.toml nixpacks.toml vercel.json netlify.toml captain-definition litefs.yml spec.yaml Aptfile .buildpacks Chart.yaml kustomization.yaml";

/// Adds the notes on a new file, and repeats its guesses at its top.
pub(super) fn of_site(imported: Imported, folder: &Folder, facts: &mut Facts) -> Imported {
    for question in facts.questions.clone() {
        let (check, answers) = match question {
            Question::From(files) => {
                ("for another, delete the cluster file and repeat this with --from", files)
            }
            Question::Web(names) => {
                ("for another, delete the cluster file and repeat this with --web", names)
            }
        };
        facts.guess(
            &answers[0],
            check,
            format!("this is the site, and not {}", answers[1..].join(" or ")),
        );
    }
    let mut imported = of_secrets(imported, folder, facts);

    let is_used =
        |path: &str| {
            imported.notes.iter().any(|note| {
                [Path::new(path), &folder.dir.join(path)].contains(&note.file.as_path())
            }) || facts.read_files.iter().any(|file| file == path)
        };
    let unused: Vec<_> =
        folder.own_files().filter(|path| is_for_deploys(path) && !is_used(path)).collect();
    if let Some((first, more)) = unused.split_first() {
        let others = if more.is_empty() {
            String::new()
        } else {
            format!(", nor {}", meaning::listed(more))
        };
        imported.notes.push(Note::general(Path::new(first), format!("not used{others}")));
    }

    let mut comments = String::new();
    for note in imported.notes.iter().filter(|note| note.rank == Rank::Guess) {
        let _infallible =
            writeln!(comments, "# Guess: {}", note.to_string().replace(char::is_control, " "));
    }
    if !comments.is_empty() {
        imported.text.insert_str(0, &(comments + "\n"));
    }
    imported
}

fn is_for_deploys(path: &str) -> bool {
    let name = base_name(path);
    let is_yaml = has_word(name, "yml yaml");
    dockerfile::is_dockerfile(path)
        || is_one_of(name, PLATFORM_FILES)
        || name == "Procfile"
        || (is_yaml && (has_word(name, "compose") || path.starts_with("config/deploy")))
}

/// Decides which secrets are generated and which the user has to supply, and adds the notes of `facts`.
pub(super) fn of_secrets(imported: Imported, folder: &Folder, facts: &mut Facts) -> Imported {
    let file = facts.secrets_file.clone();
    let open = |kinds: &[Secret]| -> Vec<String> {
        let wanted = facts
            .secrets
            .iter()
            .filter(|(name, kind)| kinds.contains(kind) && !facts.known.contains_key(*name));
        wanted.map(|(name, _)| name.clone()).collect()
    };
    let optional = open(&[Secret::Optional]);
    let (generated, missing) = match facts.existing_data {
        None => (open(&[Secret::New, Secret::Random]), open(&[Secret::Required])),
        Some(_) => (open(&[Secret::New]), open(&[Secret::Required, Secret::Random])),
    };

    if let Some(data) = facts.existing_data.clone().filter(|_| !open(&[Secret::Random]).is_empty())
    {
        facts.warn(
            &file,
            format!("no keys were generated, because {data} may depend on the present values"),
        );
    }
    if !generated.is_empty() {
        facts.took(&file, format!("generated {} (keep a copy of this file)", generated.join(", ")));
    }
    if !optional.is_empty() {
        facts.took(&file, format!("add these secrets if you use them: {}", optional.join(", ")));
    }
    if !missing.is_empty() {
        facts.warn(&file, format!("these secrets are missing: {}; add them there, or delete from the cluster file those that you do not use", missing.join(", ")));
    }

    let public =
        env_files::values(folder, ".env").into_iter().filter(|(_, value)| !value.is_empty());
    Imported {
        notes: [facts.notes(), imported.notes].concat(),
        generated: generated.into_iter().collect_tree(),
        missing: missing.into_iter().collect_tree(),
        samples: public.map(|(name, _)| name).collect_tree(),
        questions: facts.questions.clone(),
        ..imported
    }
}
