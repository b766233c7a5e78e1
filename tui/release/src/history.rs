//! `levelhead history`: lists the releases.

use clap::Args;
use driver_protocol::{history::HistoryEntry, query};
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
use tui_text::release_text;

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
        print::note(format!("no releases yet; `{}` makes one", context.command("up")));
    } else {
        let heading = "RELEASE TIME AUTHOR COMMIT RESULT CHANGES";
        table(heading, releases.iter().map(row)).into_iter().for_each(print::line);
    }
    Ok(Exit::Done)
}

fn row(release: &HistoryEntry) -> Vec<String> {
    let changes = release_text::changes(release);
    let number = release.number.to_string();
    let author = release.author.strip_prefix("op:").unwrap_or(&release.author);
    let commit = release.commit.as_deref().unwrap_or("-");
    let (time, result) = (style::time(release.at), release.result_text());
    [&number, &time, author, commit, &result, &changes].map(|it| escape::line(it).into()).to_vec()
}
