//! The pipes or the terminal of a person's command, and the relays to its caller.

use std::{
    convert::Infallible,
    fs::File,
    io,
    os::{fd::OwnedFd, unix::fs::OpenOptionsExt as _},
    path::{Path, PathBuf},
    time::Duration,
};

use executor_os::pipes::{self, End};
use executor_plugin::{ExecInput, ExecOutput, TerminalSize};
use rustix::{
    stdio,
    termios::{Winsize, isatty, tcsetwinsize},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::unix::pipe::{Receiver, Sender},
    sync::{mpsc, watch},
};

use crate::os::user::Credentials;

/// The most bytes in one piece of output.
pub(super) const PIECE: usize = 256 * 1_024;
/// How long a stream of a command that has exited may stay silent. A process that escaped the kill
/// could keep it open forever.
const LINGER: Duration = Duration::from_millis(500);

/// This process's ends of a command's streams.
pub(super) struct Streams {
    stdin: OwnedFd,
    stdout: OwnedFd,
    /// A terminal has none.
    stderr: Option<OwnedFd>,
}

/// The command's ends, which must stay open until it has started.
pub(super) struct ChildEnds {
    /// The paths at which another process of this user opens them.
    pub(super) paths: [PathBuf; 3],
    _open: Vec<End>,
}

/// Standard output, and standard error unless there is a terminal.
type Outputs = (Receiver, Option<Receiver>);

impl Streams {
    /// `dir` is the place for named pipes.
    pub(super) fn open(
        terminal: Option<TerminalSize>,
        dir: &Path,
    ) -> io::Result<(Self, ChildEnds)> {
        let Some(size) = terminal else {
            let (stdin, input) = pipes::outgoing(dir)?;
            let (stdout, output) = pipes::incoming(dir)?;
            let (stderr, errors) = pipes::incoming(dir)?;
            let ends = [input, output, errors];
            let child = ChildEnds { paths: ends.each_ref().map(End::path), _open: ends.into() };
            return Ok((Self { stdin, stdout, stderr: Some(stderr) }, child));
        };
        let (master, peer) = open_terminal(size)?;
        let child = ChildEnds { paths: [&peer; 3].map(End::path), _open: vec![peer] };
        Ok((Self { stdin: master.try_clone()?, stdout: master, stderr: None }, child))
    }

    pub(super) fn into_async(self) -> io::Result<(Sender, Outputs)> {
        for fd in [&self.stdin, &self.stdout].into_iter().chain(&self.stderr) {
            rustix::io::ioctl_fionbio(fd, true)?;
        }
        let stdout = Receiver::from_owned_fd_unchecked(self.stdout)?;
        let stderr = self.stderr.map(Receiver::from_owned_fd_unchecked).transpose()?;
        Ok((Sender::from_owned_fd_unchecked(self.stdin)?, (stdout, stderr)))
    }
}

/// Makes `paths` the standard streams of the calling process, which leads a new session.
pub(crate) fn adopt(paths: &[PathBuf; 3], user: Option<&Credentials>) -> io::Result<()> {
    let [input, output, errors] = paths;
    // Opening a named pipe would block for ever if the caller has died.
    let mut options = File::options();
    options.custom_flags(libc::O_NONBLOCK | libc::O_NOCTTY);
    let is_terminal = isatty(options.clone().read(true).open(input)?);
    let open = |path, is_input: bool| {
        let (reads, writes) = (is_input || is_terminal, !is_input || is_terminal);
        let file = options.clone().read(reads).write(writes).open(path)?;
        rustix::io::ioctl_fionbio(&file, false)?;
        // Otherwise the user could not open `/dev/stdout`.
        user.map(|user| std::os::unix::fs::fchown(&file, Some(user.uid), None)).transpose()?;
        io::Result::Ok(file)
    };
    stdio::dup2_stdin(open(input, true)?)?;
    stdio::dup2_stdout(open(output, false)?)?;
    stdio::dup2_stderr(open(errors, false)?)?;
    if is_terminal {
        rustix::process::ioctl_tiocsctty(stdio::stdin())?;
    }
    Ok(())
}

/// Opens a pseudo-terminal. Returns its master, and the end for a program.
pub(crate) fn open_terminal(size: TerminalSize) -> io::Result<(OwnedFd, End)> {
    let (master, peer) = pipes::terminal()?;
    tcsetwinsize(&master, winsize(size))?;
    Ok((master, peer))
}

pub(super) const fn winsize(size: TerminalSize) -> Winsize {
    Winsize { ws_row: size.rows, ws_col: size.columns, ws_xpixel: 0, ws_ypixel: 0 }
}

/// Passes input to the command. Input that it no longer reads is dropped.
pub(super) async fn relay_input(
    mut stdin: Sender,
    mut input: mpsc::Receiver<ExecInput>,
) -> Infallible {
    loop {
        match input.recv().await {
            Some(ExecInput::Stdin(bytes)) => drop(stdin.write_all(&bytes).await),
            Some(ExecInput::Resize(size)) => {
                tcsetwinsize(&stdin, winsize(size)).unwrap_or_default();
            }
            Some(ExecInput::CloseStdin) | None => break,
        }
    }
    if isatty(&stdin) {
        // A terminal cannot be half closed, so type Ctrl-D.
        drop(stdin.write_all(b"\x04").await);
    }
    drop(stdin);
    while input.recv().await.is_some() {}
    std::future::pending().await
}

/// Passes all output on, until the streams end.
pub(super) async fn relay_output(
    (stdout, stderr): Outputs,
    output: &mpsc::Sender<ExecOutput>,
    has_exited: watch::Receiver<bool>,
) {
    let relay = async |stream: Option<Receiver>, wrap: fn(Vec<u8>) -> ExecOutput| {
        let Some(mut stream) = stream else { return };
        let mut has_exited = has_exited.clone();
        loop {
            let mut piece = Vec::with_capacity(PIECE);
            let lingered = async {
                drop(has_exited.wait_for(|exited| *exited).await);
                tokio::time::sleep(LINGER).await;
            };
            let read = tokio::select! {
                biased;
                read = stream.read_buf(&mut piece) => read,
                () = lingered => return,
            };
            if !matches!(read, Ok(1..)) {
                return;
            }
            // Closing the stream would end a command that is cleaning up, with SIGPIPE or SIGHUP.
            if output.send(wrap(piece)).await.is_err() && *has_exited.borrow() {
                return;
            }
        }
    };
    tokio::join!(relay(Some(stdout), ExecOutput::Stdout), relay(stderr, ExecOutput::Stderr));
}
