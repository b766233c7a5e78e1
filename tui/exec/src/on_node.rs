//! `levelhead on-node`: the commands that a driver runs in a node.

use std::{fs::File, io, os::fd::AsFd as _, path::PathBuf, time::Duration};

use executor_kit::{interfaces, template::DATA_VAR};
use executor_results as results;
use executor_source::workdir;
use tui_session::output::{
    exit::{Exit, Failure, Outcome},
    print,
};

#[derive(Debug, clap::Subcommand)]
pub enum OnNode {
    /// Send a folder of the node's data.
    Send {
        /// The folder.
        folder: String,
        /// For a workload that runs: how long it leaves a checkpoint alone once that is written.
        #[arg(long, value_name = "MILLISECONDS")]
        settle: Option<u64>,
    },
    /// Give a folder of the node's data the state that the job goes on from.
    Receive {
        /// The folder.
        folder: String,
    },
    /// Receive a data set, and link it into the job's working directory.
    Input {
        /// Its path on the driver's machine.
        path: String,
        /// Its path in the working directory.
        link: PathBuf,
        /// This is the driver's machine, so only make the link.
        #[arg(long)]
        local: bool,
    },
    /// Print this machine's address on a network interface, if it has one.
    Address {
        /// The interface.
        interface: String,
    },
    /// Pass the connections of `port --forward` on.
    Forward {
        /// The port on this machine.
        port: u16,
    },
    /// Keep a container running for other commands.
    Idle,
}

pub fn run(verb: &OnNode) -> Outcome {
    serve(verb)
        .map(|()| Exit::Done)
        .map_err(|error| Failure::new(Exit::Unavailable, error.to_string()))
}

fn serve(verb: &OnNode) -> io::Result<()> {
    let data = || {
        std::env::var_os(DATA_VAR)
            .map(PathBuf::from)
            .ok_or(io::Error::other("the node has no {data}"))
    };
    // The standard handle would search all bytes for line ends.
    let (from, to) =
        (&mut io::stdin().lock(), &mut File::from(io::stdout().as_fd().try_clone_to_owned()?));
    match verb {
        OnNode::Send { folder, settle } => {
            executor_os::pipes::enlarge(&*to);
            results::send_all(&data()?.join(folder), settle.map(Duration::from_millis), from, to)
        }
        OnNode::Receive { folder } => results::restore(&data()?, folder.as_ref(), from, to),
        OnNode::Input { path, link, local: true } => {
            workdir::link_input(&data()?, link, path.as_ref())
        }
        OnNode::Input { path, link, local: false } => {
            let cache = std::env::var_os(workdir::CACHE_VAR)
                .ok_or(io::Error::other("the node has no cache"))?;
            executor_os::pipes::enlarge(&*from);
            let from = &mut io::BufReader::with_capacity(256 << 10, from);
            workdir::link_input(
                &data()?,
                link,
                &results::receive_input(cache.as_ref(), path, from, to)?,
            )
        }
        OnNode::Address { interface } => {
            print::line(
                interfaces::address_on(interface).map(|it| it.to_string()).unwrap_or_default(),
            );
            Ok(())
        }
        OnNode::Forward { port } => {
            executor_kit::forward::serve(*port, from, to.try_clone()?, || {
                tui_session::output::print::note(format!(
                    "warning: nothing accepts connections on port {port} of the node"
                ));
            })
        }
        OnNode::Idle => loop {
            std::thread::park();
        },
    }
}
