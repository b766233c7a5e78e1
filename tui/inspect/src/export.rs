//! `levelhead export`: writes the live node counts into the file, keeping its comments.

use std::{collections::BTreeMap, fs, os::unix::fs::PermissionsExt as _, path::Path};

use executor_util::atomic_file;
use reconciler_core::{id::GroupId, tree::CollectTree as _};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome, chain},
        print,
    },
};

use super::status;

/// Prints the file with the live counts, or writes it.
pub async fn run(context: &Context, write: bool) -> Outcome {
    let view = status::view(context).await?;
    let declared = |group: &GroupId| context.loaded.shape.group(group).is_some();
    // An expired group has a count of zero that nobody asked for.
    let expired = view.outstanding.iter().filter(|one| one.is_expiry());
    let is_expired = |group: &GroupId| expired.clone().any(|one| one.subject == group.as_str());
    let groups = view.groups.iter().filter(|it| declared(&it.group) && !is_expired(&it.group));
    let counts: BTreeMap<GroupId, u32> = groups.map(|g| (g.group.clone(), g.want)).collect_tree();
    with_counts(context, &counts, write)
}

/// Like [`run`], for a context with the live shape of a run whose driver is on a server.
pub fn of_server(context: &Context, write: bool) -> Outcome {
    let live = context.config.applied().map(|live| live.without_expiry().counts());
    let mut counts = live.unwrap_or_default();
    counts.retain(|group, _| context.loaded.shape.group(group).is_some());
    with_counts(context, &counts, write)
}

fn with_counts(context: &Context, counts: &BTreeMap<GroupId, u32>, write: bool) -> Outcome {
    tui_session::project_file::require(&context.file)?;
    let source = driver_config::read(&context.file)
        .map_err(|error| Failure::new(Exit::Invalid, chain(&error)))?;
    let text = driver_config::with_counts_for(&source, &context.config.inputs, counts)
        .map_err(|error| Failure::new(Exit::Invalid, chain(&error)))?;
    if context.global.json {
        print::json(&serde_json::json!({"file": context.file, "counts": counts, "text": text}))?;
    }
    if !write && context.global.json {
        return Ok(Exit::Done);
    }
    if !write {
        print::raw(text.as_bytes());
        return Ok(Exit::Done);
    }
    if text == source.text {
        print::note(format!("{} has the live counts already", context.file.display()));
        return Ok(Exit::Done);
    }
    replace(&context.file, &text).map_err(|error| {
        Failure::new(Exit::Invalid, format!("cannot write {}: {error}", context.file.display()))
    })?;
    print::note(format!("wrote the live counts into {}", context.file.display()));
    Ok(Exit::Done)
}

/// Replaces the contents of `file` atomically.
pub fn replace(file: &Path, text: &str) -> std::io::Result<()> {
    // A link stays a link: the file that it points to is replaced.
    let file = &fs::canonicalize(file)?;
    atomic_file::replace(file, text.as_bytes(), fs::metadata(file)?.permissions().mode())
}
