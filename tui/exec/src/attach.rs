//! `levelhead attach`: connects this terminal to that of a node.

use std::{
    io::{self, IsTerminal as _},
    time::Duration,
};

use driver_api::ExecSession;
use driver_controller::StartMode;
use driver_mailbox::message::StopReason;
use driver_protocol::ExecRequest;
use executor_plugin::{ExecInput, ExecOutput};
use memchr::memmem::rfind;
use reconciler_core::effect::ExitStatus;
use tokio::{
    signal::unix::SignalKind,
    sync::mpsc,
    time::{sleep, timeout},
};
use tui_session::{
    args::flags::FileFlag,
    attach::Session,
    context::{Context, who},
    output::{exit::Failure, print},
};

use super::{
    command::take_turn,
    one::{BROKEN_PIPE, interruption, listen, write},
    terminal::{self, RawMode},
};

/// Ctrl-], as in telnet. Debuggers use Docker's Ctrl-P for their history.
const DETACH_KEY: u8 = 0x1d;
/// How long the answer to piped input is shown, and how long a node may hold up a detach.
const LINGER: Duration = Duration::from_secs(1);
/// The reads that wait for a node that takes no input. The detach key works until there are more.
const TYPEAHEAD_MAX: usize = 1_024;

const ENTER_ALTERNATE_SCREEN: &[u8] = b"\x1b[?1049h";
const LEAVE_ALTERNATE_SCREEN: &[u8] = b"\x1b[?1049l";
/// Resets colours, the cursor, the keypad, and the reports of the mouse, of focus and of pastes.
const RESET_MODES: &[u8] = b"\x1b[0m\x1b[?25h\x1b>\x1b[?1;1000;1002;1003;1004;1006;2004l\r\n";

#[derive(Debug, clap::Args)]
pub struct Attach {
    /// A node such as `web-0`, or a group with one node.
    #[arg(value_name = "NODE")]
    subject: String,
    #[command(flatten)]
    pub file: FileFlag,
}

enum End {
    Detached,
    Exited(ExitStatus),
    /// This process must exit with this code.
    Interrupted(u8),
}

/// Returns the exit code.
pub async fn run(context: &Context, args: &Attach) -> Result<u8, Failure> {
    let session = open(context, &args.subject).await?;
    let slot = session.slot.clone();
    if io::stdin().is_terminal() {
        print::note(format!("Attached to {slot}. Ctrl-] detaches; Ctrl-C goes to the node."));
    }
    match attend(session).await? {
        End::Interrupted(code) => return Ok(code),
        End::Detached => print::note(format!("Detached from {slot}.")),
        End::Exited(status) => {
            let how = match status {
                ExitStatus::Code(code) => format!("exited with status {code}"),
                ExitStatus::Signal(signal) => format!("was ended by signal {signal}"),
                ExitStatus::Unknown => "has ended".to_owned(),
            };
            let again = context.command(&format!("attach {slot}"));
            print::note(format!("{slot} {how}. Once it runs again: {again}"));
        }
    }
    Ok(0)
}

async fn open(context: &Context, subject: &str) -> Result<ExecSession, Failure> {
    let mut request = ExecRequest::new(subject.to_owned(), Vec::new(), who());
    request.attach = true;
    request.terminal = io::stdin().is_terminal().then(terminal::size);
    let _turn = take_turn(context).await?;
    let session = Session::open(context, StartMode::Waiting, Duration::ZERO).await?;
    let opened = session.link.exec(request).await;
    // An embedded driver only records the event, and must not keep the run locked.
    session.close(StopReason::Done).await?;
    Ok(opened?)
}

async fn attend(session: ExecSession) -> Result<End, Failure> {
    let ExecSession { input, output, status, .. } = session;
    let interrupted = interruption()?;
    let mut resized = listen(SignalKind::window_change())?;
    let _raw = RawMode::enter();
    let mut screen = Screen::default();
    let (keyboard, keys) = mpsc::channel(1);
    let _reader = terminal::read_stdin(keyboard)
        .map_err(|error| Failure::internal("cannot read the input", &error))?;
    let mut has_detached = false;
    let detach = async {
        pass_keys(keys, &input).await;
        has_detached = true;
        // The session ends once the keys before this have arrived.
        drop(input.try_send(ExecInput::CloseStdin));
        sleep(LINGER).await;
    };
    let resize = async {
        while resized.recv().await.is_some() && io::stdin().is_terminal() {
            drop(input.send(ExecInput::Resize(terminal::size())).await);
        }
        std::future::pending::<()>().await;
    };
    let (status, shown) = tokio::select! {
        finished = async { tokio::join!(status, screen.show(output)) } => finished,
        code = interrupted => return Ok(End::Interrupted(code)),
        () = detach => return Ok(End::Detached),
        () = resize => return Ok(End::Detached),
    };
    match shown {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
            Ok(End::Interrupted(BROKEN_PIPE))
        }
        Err(error) => Err(Failure::internal("cannot write the node's output", &error)),
        Ok(()) if has_detached => Ok(status.map(|_| End::Detached)?),
        Ok(()) => Ok(End::Exited(status?)),
    }
}

/// Passes input on, up to the detach key or its end.
async fn pass_keys(mut keys: mpsc::Receiver<ExecInput>, input: &mpsc::Sender<ExecInput>) {
    let (typeahead, mut queued) = mpsc::channel(TYPEAHEAD_MAX);
    let read_until_detach_key = async move {
        while let Some(ExecInput::Stdin(mut bytes)) = keys.recv().await {
            let detach_at = memchr::memchr(DETACH_KEY, &bytes);
            bytes.truncate(detach_at.unwrap_or(bytes.len()));
            drop(typeahead.send(bytes).await);
            if detach_at.is_some() {
                return true;
            }
        }
        false
    };
    let mut send = std::pin::pin!(async {
        while let Some(bytes) = queued.recv().await {
            if !bytes.is_empty() {
                drop(input.send(ExecInput::Stdin(bytes)).await);
            }
        }
    });
    let was_pressed = tokio::select! {
        was_pressed = read_until_detach_key => was_pressed,
        () = &mut send => return,
    };
    if was_pressed {
        timeout(LINGER, send).await.unwrap_or_default();
    } else {
        send.await;
        sleep(LINGER).await;
    }
}

/// Standard output. A program that keeps running does not undo its modes, so dropping this does.
#[derive(Default)]
struct Screen {
    is_alternate: bool,
}

impl Screen {
    async fn show(&mut self, mut output: mpsc::Receiver<ExecOutput>) -> io::Result<()> {
        let mut stdout = tokio::io::stdout();
        while let Some(ExecOutput::Stdout(bytes) | ExecOutput::Stderr(bytes)) = output.recv().await
        {
            let entered = rfind(&bytes, ENTER_ALTERNATE_SCREEN);
            let left = rfind(&bytes, LEAVE_ALTERNATE_SCREEN);
            if entered != left {
                self.is_alternate = entered > left;
            }
            write(&mut stdout, &bytes).await?;
        }
        Ok(())
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        if io::stdout().is_terminal() {
            if self.is_alternate {
                print::raw(LEAVE_ALTERNATE_SCREEN);
            }
            print::raw(RESET_MODES);
        }
    }
}
