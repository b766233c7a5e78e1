//! `levelhead metrics`: prints the run's Prometheus metrics once, with or without a driver.

use std::time::Duration;

use clap::Args;
use driver_controller::StartMode;
use driver_runtime::Offline;
use tui_session::{
    args::{flags::FileFlag, global::OutputFile},
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        new_file::NewFile,
        print,
    },
};

#[derive(Debug, Args)]
pub(crate) struct Metrics {
    #[command(flatten)]
    output: OutputFile,
    #[command(flatten)]
    file: FileFlag,
}

pub(crate) async fn run(context: &Context, args: &Metrics) -> Outcome {
    let mut text = Box::pin(read(context)).await?;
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

/// The metrics of the driver or, if none is running, of the journal and a quick inspection.
pub(crate) async fn read(context: &Context) -> Result<String, Failure> {
    if let Some(text) = context.query_driver(async |link| link.metrics().await).await? {
        return Ok(text?);
    }
    let options = context.options(StartMode::Waiting, Duration::ZERO);
    Ok(Box::pin(Offline::open(&context.paths)?.metrics(&options)).await)
}
