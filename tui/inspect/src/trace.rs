//! `levelhead trace`: draws the timeline of an operation from the journal.

use std::io;

use clap::Args;
use driver_protocol::{Refusal, TraceView, query};
use tui_session::{
    args::{flags::FileFlag, global::OutputFile},
    context::Context,
    output::{
        escape,
        exit::{Exit, Failure, Outcome},
        new_file::NewFile,
        print, style,
    },
};
use tui_text::timeline;

/// The width in a file or a pipe.
const WIDTH: usize = 80;

#[derive(Debug, Args)]
pub struct Trace {
    /// An operation's number, or a group or node for the group's latest. By default the run's latest.
    operation: Option<String>,
    #[command(flatten)]
    output: OutputFile,
    #[command(flatten)]
    file: FileFlag,
}

pub async fn run(context: &Context, args: &Trace) -> Outcome {
    let trace = read(context, args.operation.as_deref()).await?;
    let path = args.output.path();
    let text = if context.global.json {
        serde_json::to_string(&trace)
            .map_err(|error| Failure::internal("cannot serialize the trace", &error))?
    } else {
        let columns = rustix::termios::tcgetwinsize(io::stdout()).map_or(0, |size| size.ws_col);
        text(&trace, if columns > 0 && path.is_none() { columns.into() } else { WIDTH })
    };
    match path {
        Some(path) => {
            NewFile::write_whole(path, format!("{text}\n").as_bytes())?;
            print::note(format!("wrote operation {} to {}", trace.operation, path.display()));
        }
        None => print::line(text),
    }
    Ok(Exit::Done)
}

fn text(trace: &TraceView, width: usize) -> String {
    let lines = timeline::lines(trace, &style::time(trace.opened_at), width);
    let lines = lines.iter().map(|(_, line)| escape::line(line).into_owned());
    std::iter::once(timeline::title(trace)).chain(lines).collect::<Vec<_>>().join("\n")
}

/// Reads a trace from the local journal or, with `--attach`, from the driver's.
pub async fn read(context: &Context, which: Option<&str>) -> Result<TraceView, Failure> {
    let trace = context.query_history(query::Trace { operation: which.map(str::to_owned) }).await?;
    trace.map_err(|Refusal { message, hint, .. }| {
        let hint = hint.unwrap_or_else(|| "levelhead trace".to_owned());
        Failure::new(Exit::Invalid, message).hint(hint)
    })
}
