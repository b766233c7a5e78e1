//! A failure as it travels between the server, the checkout and the front end.

use std::any::Any;

use driver_protocol::Refusal;
pub use executor_util::error::chain;

/// The hint for a journal that cannot be written.
pub const DISK_HINT: &str =
    "free space on the disk or make the state directory writable, then try again";

/// The class of a failure. Its number is on the wire, and is the command's exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// A failure of the front end with another code.
    Other = 1,
    Usage = 64,
    Invalid = 65,
    Journal = 66,
    Unavailable = 69,
    Refused = 71,
    Partial = 72,
}

impl Exit {
    pub const KNOWN: [Self; 6] = [
        Self::Usage,
        Self::Invalid,
        Self::Journal,
        Self::Unavailable,
        Self::Refused,
        Self::Partial,
    ];

    pub fn of_code(code: u8) -> Option<Self> {
        Self::KNOWN.into_iter().find(|exit| *exit as u8 == code)
    }
}

#[derive(Debug)]
pub struct Failure {
    pub exit: Exit,
    /// Lower-case, with its causes.
    pub message: String,
    pub details: Vec<String>,
    /// The command or action that fixes the problem.
    pub hint: Option<String>,
    /// A [`Refusal`], or the front end's own error, which it gets back with all that only it can show.
    pub original: Option<Box<dyn Any + Send>>,
}

impl Failure {
    pub fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self { exit, message: message.into(), details: Vec::new(), hint: None, original: None }
    }

    #[must_use]
    pub fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self {
            exit: Exit::Refused,
            message: refusal.message.clone(),
            details: refusal.details().to_vec(),
            hint: refusal.hint.clone(),
            original: Some(Box::new(refusal)),
        }
    }
}
