//! Tells the user what was guessed, what was not used, and which secrets are missing.

use std::path::Path;

use driver_project::{
    Facts, Folder, Secret, WEB, check,
    dockerfile::is_dockerfile,
    env_files,
    meaning::{DEVELOPMENT, PRODUCTION, base_name, has_word, is_one_of},
    outcome::{Note, Rank},
};
use reconciler_core::tree::CollectTree as _;

use crate::{Imported, compose::is_compose};

/// The files of platforms, besides Dockerfiles and Compose files.
const PLATFORM_FILES: &str = "Procfile app.yaml fly.toml heroku.yml render.yaml railway.json railway.toml nixpacks.toml vercel.json netlify.toml captain-definition litefs.yml spec.yaml Aptfile .buildpacks Chart.yaml kustomization.yaml";

/// Adds the notes on a new file, and repeats its guesses at its top.
pub(super) fn of_site(mut imported: Imported, folder: &Folder, facts: &mut Facts) -> Imported {
    let mut used: Vec<_> = facts.read_files.iter().map(|file| folder.dir.join(file)).collect();
    for note in imported.notes.iter().chain(&facts.notes()) {
        used.extend([folder.dir.join(&note.file), note.file.clone()]);
    }
    let mut unused = deployment_files(folder);
    unused.retain(|path| !used.contains(&folder.dir.join(path)));
    if let Some((first, others)) = unused.split_first() {
        let message = [&["not used"], others].concat().join(", nor ") + &offer(folder, &unused);
        imported.notes.push(Note::general(Path::new(first), message));
    }

    // No file of a project says that its list of data is complete. A static site has no command.
    if facts.is_image || facts.commands.iter().any(|(_, line)| !line.is_empty()) {
        facts.guess(WEB, check::DATA, "it may write data that no file declares");
    }

    let mut imported = of_secrets(imported, folder, facts);
    let guesses = imported.notes.iter().filter(|note| note.rank == Rank::Guess);
    let comments =
        guesses.map(|note| format!("# Guess: {note}").replace(char::is_control, " ") + "\n");
    let text = format!("{}\n{}", comments.collect::<String>(), imported.text);
    text.trim_start().clone_into(&mut imported.text);
    imported
}

/// The project's deployment files, the most likely one for production first.
pub(super) fn deployment_files(folder: &Folder) -> Vec<&str> {
    let is_of_platform = |path: &str| {
        is_one_of(base_name(path), PLATFORM_FILES) || path.starts_with("config/deploy.")
    };
    let mut all: Vec<_> = folder.own_files().collect();
    all.retain(|path| is_dockerfile(path) || is_compose(folder, path) || is_of_platform(path));
    all.sort_by_key(|path| (!has_word(path, PRODUCTION), is_dockerfile(path)));
    all
}

/// The end of a message, with the flag for the first of `files` that could be deployed.
pub(super) fn offer(folder: &Folder, files: &[&str]) -> String {
    let mut usable = files.iter().filter(|path| !has_word(path, DEVELOPMENT));
    let best = usable.find(|path| is_dockerfile(path) || is_compose(folder, path));
    best.map(|path| format!("; for {path}, start again with --from {path}")).unwrap_or_default()
}

/// Decides which secrets are generated and which the user has to supply, and adds the notes of `facts`.
pub(super) fn of_secrets(imported: Imported, folder: &Folder, facts: &mut Facts) -> Imported {
    let file = facts.secrets_file.clone();
    let open = |kinds: &[Secret]| -> Vec<String> {
        let unknown = facts.secrets.keys().filter(|name| !facts.known.contains_key(*name));
        unknown.filter(|name| kinds.contains(&facts.secrets[*name])).cloned().collect()
    };
    let optional = open(&[Secret::Optional]);
    let mut generated = open(&[Secret::New, Secret::Random]);
    let mut missing = open(&[Secret::Required]);
    if let (Some(data), [_, ..]) = (&facts.existing_data, &open(&[Secret::Random])[..]) {
        generated = open(&[Secret::New]);
        missing = open(&[Secret::Required, Secret::Random]);
        let message =
            format!("no keys were generated, because {data} may depend on the present values");
        facts.warn(&file, message);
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
