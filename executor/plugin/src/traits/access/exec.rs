//! A command that a person runs inside a node.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, watch};

use super::NodeRef;

const fn default_grace() -> Duration {
    Duration::from_secs(2)
}

/// The size of a terminal, in characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TerminalSize {
    /// The width.
    pub columns: u16,
    /// The height.
    pub rows: u16,
}

/// A command to run with the environment, user and working directory of a node's workload.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct ExecCall {
    /// The node.
    pub node: NodeRef,
    /// The program and its arguments. They reach it unchanged, with no shell or placeholders.
    pub argv: Vec<String>,
    /// The size of the terminal to give it, or `None` for pipes.
    pub terminal: Option<TerminalSize>,
    /// Variables to add to the node's, such as `TERM`.
    pub env: Vec<(String, String)>,
    /// The time between SIGTERM and SIGKILL, if the command is ended early.
    #[serde(default = "default_grace")]
    pub grace: Duration,
    /// True if `argv` are the arguments of Levelhead itself, which does not end with the workload.
    #[doc(hidden)]
    #[serde(default)]
    pub is_own: bool,
    /// True if such a command must reach the ports of the workload.
    #[doc(hidden)]
    #[serde(default)]
    pub needs_network: bool,
    /// True if the node has completed or failed, so that no workload is expected to run.
    #[doc(hidden)]
    #[serde(default)]
    pub has_ended: bool,
    /// True if `argv` is from the cluster file, and has the placeholders of the node itself to be filled.
    #[doc(hidden)]
    #[serde(default)]
    pub has_placeholders: bool,
    /// True to connect to the terminal of a workload with `boot.tty`, in place of a command. The
    /// end of the input then detaches, with an unknown status.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub attaches: bool,
    /// The port that the command forwards to, for a provider that can do so itself.
    #[doc(hidden)]
    #[serde(skip)]
    pub forward_to: Option<u16>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

impl ExecCall {
    /// A command without a terminal.
    pub const fn new(node: NodeRef, argv: Vec<String>) -> Self {
        Self {
            node,
            argv,
            terminal: None,
            env: Vec::new(),
            grace: default_grace(),
            is_own: false,
            needs_network: false,
            has_ended: false,
            has_placeholders: false,
            attaches: false,
            forward_to: None,
            non_exhaustive: (),
        }
    }
}

/// Input for a running command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExecInput {
    /// Bytes for its standard input.
    Stdin(Vec<u8>),
    /// The end of its standard input.
    CloseStdin,
    /// A new size for its terminal.
    Resize(TerminalSize),
}

/// Output of a running command. With a terminal, all of it is `Stdout`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExecOutput {
    /// Bytes from its standard output.
    Stdout(Vec<u8>),
    /// Bytes from its standard error.
    Stderr(Vec<u8>),
}

/// The provider's ends of a command's streams. Both are bounded, so a slow reader slows the writer.
#[derive(Debug)]
#[non_exhaustive]
pub struct ExecIo {
    /// The input. A closed channel means the same as [`ExecInput::CloseStdin`].
    pub input: mpsc::Receiver<ExecInput>,
    /// The output.
    pub output: mpsc::Sender<ExecOutput>,
    #[doc(hidden)]
    pub stop: ExecStop,
}

/// Asks a command to end while its output is still read.
#[derive(Clone, Debug, Default)]
pub struct ExecStop(watch::Sender<()>);

impl ExecStop {
    /// Returns false if nothing waits for the request. The caller must then close the output, which
    /// ends a command on every provider.
    pub fn request(&self) -> bool {
        self.0.send(()).is_ok()
    }

    /// Resolves when the command must end: on a request, or when `output` is closed.
    pub async fn requested(&self, output: &mpsc::Sender<ExecOutput>) {
        let mut requests = self.0.subscribe();
        tokio::select! {
            _ = requests.changed() => {}
            () = output.closed() => {}
        }
    }
}

impl ExecIo {
    /// Returns the provider's ends, then the caller's.
    pub fn channels() -> (Self, mpsc::Sender<ExecInput>, mpsc::Receiver<ExecOutput>) {
        let ((to_command, input), (output, from_command)) = (mpsc::channel(16), mpsc::channel(16));
        (Self { input, output, stop: ExecStop::default() }, to_command, from_command)
    }
}
