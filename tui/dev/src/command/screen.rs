//! `dev --console`: loads saves while the console has the terminal.

use driver_client::DriverClient;
use executor_util::task::spawn_blocking;
use tokio::sync::mpsc::UnboundedReceiver;
use tui_session::{
    context::Context,
    output::{
        divert::{self, Diverted},
        exit::{Exit, Failure, Outcome},
    },
};

use super::{ending::Signals, session::Session};

/// Shows a run with the messages of `dev`, and blocks until the console has closed.
pub type Console = Box<dyn FnOnce(Context, UnboundedReceiver<Diverted>) -> Outcome + Send>;

/// Returns the exit code once the console has restored the terminal.
pub(super) async fn show(
    session: &mut Session<'_>,
    link: DriverClient,
    signals: &mut Signals,
    console: Console,
) -> Result<u8, Failure> {
    let context = session.target.for_console()?;
    let messages = divert::start();

    // A build blocks this thread, and must not freeze the screen.
    let mut screen = spawn_blocking(move || console(context, messages));
    let crashed = |error| Failure::internal("the console has crashed", &error);

    let followed = tokio::select! {
        biased;
        () = terminated(signals) => Ok(Exit::Terminated as u8),
        closed = &mut screen => return Ok(closed.map_err(crashed)?? as u8),
        followed = Box::pin(session.follow(link)) => followed,
    };

    divert::send(Diverted::End);
    let closed = screen.await;
    followed.and_then(|code| closed.map_err(crashed)?.map(|_| code))
}

/// Leaves SIGINT to the console, because it may be meant for a shell or an editor that it has opened.
async fn terminated(signals: &mut Signals) {
    while signals.next().await == Exit::Interrupted {}
}
