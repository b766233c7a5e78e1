//! `levelhead history`: lists the releases.

use clap::Args;
use driver_protocol::{
    history::{GroupChange, HistoryEntry},
    query,
};
use reconciler_core::release::Kind;
use tui_session::{
    args::flags::FileFlag,
    context::Context,
    output::{
        escape,
        exit::{Exit, Outcome},
        print, style,
        table::table,
    },
};

/// The number of groups that a row names for one change.
const NAMED_MAX: usize = 4;

#[derive(Debug, Args)]
pub struct History {
    #[command(flatten)]
    file: FileFlag,
}

pub async fn run(context: &Context) -> Outcome {
    let releases = context.query(query::History).await?;
    if context.global.json {
        print::json(&serde_json::json!({ "releases": releases }))?;
    } else if releases.is_empty() {
        print::note(format!("no releases yet; `{}` makes one", context.command("up -d")));
    } else {
        let heading = "RELEASE TIME AUTHOR COMMIT RESULT CHANGES";
        table(heading, releases.iter().map(row)).into_iter().for_each(print::line);
    }
    Ok(Exit::Done)
}

fn row(release: &HistoryEntry) -> Vec<String> {
    let mut changes: Vec<(String, Vec<&str>)> = Vec::new();
    for group in &release.groups {
        let what = change(release.kind, group);
        match changes.iter_mut().find(|(known, _)| *known == what) {
            Some((_, names)) => names.push(group.group.as_str()),
            None => changes.push((what, vec![group.group.as_str()])),
        }
    }
    let changes = changes.iter().map(|(what, names)| match names.len() {
        count if count > NAMED_MAX => format!("{count} groups: {what}"),
        _ => format!("{}: {what}", names.join(", ")),
    });
    let message = release.message.iter().map(|text| format!("\"{text}\""));
    let changes = message.chain(changes).collect::<Vec<_>>().join("; ");
    let number = release.number.to_string();
    let author = release.author.strip_prefix("op:").unwrap_or(&release.author);
    let commit = release.commit.as_deref().unwrap_or("-");
    let (time, result) = (style::time(release.at), release.result.to_string());
    [&number, &time, author, commit, &result, &changes].map(|it| escape::line(it).into()).to_vec()
}

fn change(kind: Kind, group: &GroupChange) -> String {
    if kind != Kind::Deploy {
        return group
            .restores
            .map_or("rolled back".to_owned(), |it| format!("back to release {it}"));
    }
    if group.from.is_none() {
        return "new".to_owned();
    }
    let keys = group.keys.iter().map(|key| match (key.as_str(), group.files) {
        ("snapshot", Some(files)) => files.to_string(),
        _ => key.clone(),
    });
    keys.collect::<Vec<_>>().join(", ")
}
