//! The arguments of `exec`, and the driver that records it.

use std::{
    fs::File,
    io::{self, IsTerminal as _},
    time::Duration,
};

use driver_controller::StartMode;
use driver_mailbox::message::StopReason;
use driver_protocol::ExecRequest;
use executor_util::task::spawn_blocking;
use tui_session::{
    args::flags::FileFlag,
    attach::Session,
    context::{Context, who},
    output::exit::{Exit, Failure},
};

use super::{all, one};

#[derive(Debug, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a separate flag")]
pub struct Exec {
    /// A node such as `web-0`, or a group to use one of its running nodes.
    #[arg(value_name = "GROUP|NODE")]
    subject: String,
    /// The program and its arguments. Without one, a shell is opened.
    #[arg(value_name = "COMMAND", trailing_var_arg = true)]
    command: Vec<String>,
    /// Run on every node of the group at once, without input.
    #[arg(long, requires = "command")]
    all: bool,
    /// Give the command a terminal even if input or output is redirected.
    #[arg(short, long, conflicts_with = "all")]
    tty: bool,
    /// Never give the command a terminal.
    #[arg(short = 'T', long, conflicts_with = "tty")]
    no_tty: bool,
    /// Accepted for `-it`. Input is always passed on.
    #[arg(short, long, hide = true)]
    interactive: bool,
    /// For `port --forward`.
    #[arg(long, hide = true, value_name = "PORT", conflicts_with = "command")]
    forward_to: Option<u16>,
    #[command(flatten)]
    pub file: FileFlag,
}

/// Returns the exit code of the command.
pub async fn run(context: &Context, args: &Exec) -> Result<u8, Failure> {
    let mut request = ExecRequest::new(args.subject.clone(), args.command.clone(), who());
    request.forward_to = args.forward_to;
    let turn = take_turn(context).await?;
    let session = Session::open(context, StartMode::Waiting, Duration::ZERO).await?;
    let turn = turn.filter(|_| session.is_own());
    let link = session.link.clone();
    // An embedded driver only records the event. It must not keep the run locked during a shell.
    let release = async move {
        let closed = session.close(StopReason::Done).await;
        drop(turn);
        closed.map(drop)
    };
    if args.all {
        return all::run(&link, request, context.global.json, release).await;
    }
    if args.tty || (!args.no_tty && io::stdin().is_terminal() && io::stdout().is_terminal()) {
        one::ask_for_terminal(&mut request);
    }
    let has_terminal = request.terminal.is_some();
    let opened = link.exec(request).await;
    release.await?;
    one::attend(opened?, has_terminal).await
}

/// Makes commands start one at a time, so that none in a pipeline uses the embedded driver of
/// another, which is about to stop.
pub(super) async fn take_turn(context: &Context) -> Result<Option<File>, Failure> {
    if context.remote.is_some() {
        return Ok(None);
    }
    let path = context.paths.dir().join("exec.lock");
    // The holder may wait for the embedded driver of this process, which must keep running.
    let opened = File::create(&path);
    let locking = spawn_blocking(|| opened.and_then(|file| file.lock().map(|()| file)));
    match locking.await.unwrap_or_else(|crash| Err(crash.into())) {
        Ok(file) => Ok(Some(file)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            Err(Failure::new(Exit::Unavailable, "the run has not been started")
                .hint("levelhead up"))
        }
        Err(error) => {
            Err(Failure::new(Exit::Journal, format!("cannot lock {}: {error}", path.display())))
        }
    }
}
