//! `levelhead metrics`: prints the run's Prometheus metrics once, with or without a driver.

use clap::Args;
use driver_protocol::query;
use tui_session::{
    args::{flags::FileFlag, global::OutputFile},
    context::Context,
    output::{
        exit::{Exit, Outcome},
        new_file::NewFile,
        print,
    },
};

#[derive(Debug, Args)]
pub struct Metrics {
    #[command(flatten)]
    output: OutputFile,
    #[command(flatten)]
    file: FileFlag,
}

pub async fn run(context: &Context, args: &Metrics) -> Outcome {
    let mut text = context.query(query::Metrics).await?;
    if context.global.json {
        text = format!("{}\n", serde_json::json!({ "text": text }));
    }
    if let Some(path) = args.output.path() {
        NewFile::write_whole(path, text.as_bytes())?;
        print::note(format!("wrote {}", path.display()));
    } else {
        text.lines().for_each(print::line);
    }
    Ok(Exit::Done)
}
