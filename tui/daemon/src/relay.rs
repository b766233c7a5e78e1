//! `levelhead relay`: the end of a tunnel on an SSH host. Only a driver runs it.

use std::{net::SocketAddr, path::PathBuf};

use clap::Args;
use executor_proxy::relay;
use tui_session::output::{
    exit::{Exit, Failure, Outcome},
    print,
};

#[derive(Debug, Args)]
pub struct Relay {
    /// The relay's directory. Without arguments, this process is the relay.
    #[arg(requires = "socket")]
    dir: Option<PathBuf>,
    /// The address to listen on.
    listen: Option<SocketAddr>,
    /// The name of the socket that leads to the driver's machine.
    socket: Option<String>,
    /// What the address stands for, if the gateway may take its connections.
    destination: Option<String>,
}

pub fn run(args: Relay) -> Outcome {
    let result =
        if let (Some(dir), Some(listen), Some(socket)) = (args.dir, args.listen, args.socket) {
            // Nodes need their relays until they have stopped.
            if let Some((run, _)) = args.destination.as_ref().and_then(|name| name.split_once(' '))
                && let Err(error) = executor_os::login::leave(run)
            {
                tracing::debug!(%error, "the relay stays in the login's scope");
            }
            args.destination
                .map_or(Ok(()), |name| relay::offer_as(&dir, &name))
                .and_then(|()| relay::start(&dir, listen, &socket))
                .map(|address| print::line(format!("\n{address}")))
        } else {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.and_then(|runtime| runtime.block_on(relay::serve()))
        };
    result.map(|()| Exit::Done).map_err(|error| Failure::new(Exit::Unavailable, error.to_string()))
}
