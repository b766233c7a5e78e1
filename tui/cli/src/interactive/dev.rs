//! The console as the screen of `levelhead dev`.

use std::{collections::VecDeque, sync::Arc};

use clap::{Args as _, Command, FromArgMatches as _};
use tokio::{
    runtime::Handle,
    sync::mpsc::{UnboundedReceiver, UnboundedSender},
};
use tui_kit::style::ansi::Styled;
use tui_model::model::external::Finished;
use tui_session::{
    args::{global::Global, values::ConsoleFlags},
    output::{
        divert::Diverted,
        exit::{Exit, Failure},
        print,
    },
    settings,
};

use super::console;

/// The most lines that are kept to explain a failed save. A build fails at the end of its output.
const LINES_MAX: usize = 200;

/// Fails if the console could not open, before `dev` starts anything. Returns `None` if `dev` is to
/// print its lines after all.
pub(crate) fn prepare(global: &Global) -> Result<Option<tui_dev::Console>, Failure> {
    let unusable = |why: &str| Failure::new(Exit::Usage, why).hint("leave out --console");
    if global.json {
        return Err(unusable("the console cannot print JSON"));
    }

    // The defaults of `console`, with its environment variables.
    let flags = ConsoleFlags::augment_args(Command::new("console"))
        .try_get_matches_from(["console"])
        .and_then(|matches| ConsoleFlags::from_arg_matches(&matches))
        .map_err(|error| {
            unusable(&format!("a variable of the console is invalid: {}", error.kind()))
        })?;

    if console::is_accessible(&flags) {
        print::note("ACCESSIBLE is set, so `dev` prints lines in place of the console");
        return Ok(None);
    }
    if !console::has_terminal() {
        return Err(unusable("the console needs a terminal"));
    }
    settings::read(&flags.settings.origin())?;

    Ok(Some(Box::new(move |context, messages| {
        Handle::current().block_on(Box::pin(console::run(
            &Arc::new(context),
            &flags,
            Some(messages),
        )))
    })))
}

/// Shows each line of `dev` in the footer, and a failed save in a popup. Returns when `dev` ends.
pub(super) async fn relay(
    messages: Option<UnboundedReceiver<Diverted>>,
    console: UnboundedSender<Finished>,
) {
    let Some(mut messages) = messages else { return std::future::pending().await };

    // The console may have exited.
    let show = |finished| drop(console.send(finished));
    let mut since_save = VecDeque::new();
    while let Some(message) = messages.recv().await {
        match message {
            Diverted::Text(text) => {
                for line in text.lines() {
                    let line = Styled::parse(line).text().to_owned();
                    show(Finished::Message(line.clone()));
                    since_save.push_back(line);
                }
                since_save.drain(..since_save.len().saturating_sub(LINES_MAX));
            }
            Diverted::Saved => {
                since_save.clear();
                show(Finished::Unloaded(Vec::new()));
            }
            Diverted::NotLoaded => show(Finished::Unloaded(since_save.drain(..).collect())),
            Diverted::End => return,
        }
    }
}
