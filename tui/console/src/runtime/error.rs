//! The ways in which the console can fail.

use std::io;

/// The reason the console exited, other than the user quitting.
#[derive(Debug, thiserror::Error)]
pub enum ConsoleError {
    /// Standard output is not a usable terminal.
    #[error("standard output is not a terminal that can show the console")]
    NotATerminal,
    /// Terminal I/O failed.
    #[error("cannot use the terminal")]
    Terminal(#[source] io::Error),
    /// The terminal was closed.
    #[error("the terminal was closed")]
    HungUp,
    /// This termination signal was received.
    #[error("terminated by signal {0}")]
    Signalled(i32),
}

impl From<io::Error> for ConsoleError {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::Unsupported {
            return Self::NotATerminal;
        }
        Self::Terminal(error)
    }
}
