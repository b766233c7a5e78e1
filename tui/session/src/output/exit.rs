//! Exit codes, and the error type that carries one.

use std::error::Error;

use checkpoint::store::{OpenError, StoreError};
use driver_api::{CallError, RequestError};
use driver_client::{OfflineError, PlanError};
use driver_config::ConfigError;
use driver_event_loop::{DriveError, providers::StartError};
use driver_protocol::{Refusal, RefusalCode, RefusalKind, released};
use tui_text::command_hint::CommandHints;

pub use driver_server::failure::{DISK_HINT, chain};

/// The documented exit codes. They report a command's final outcome, not its first error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Exit {
    Done = 0,
    /// A bug, or an unexpected system error.
    Internal = 1,
    /// The plan has changes. Used only by `plan --detailed-exitcode`.
    Changes = 2,
    /// The command line is invalid.
    Usage = 64,
    /// The input is not valid; nothing was changed.
    Invalid = 65,
    /// The journal or the state directory cannot be used.
    Journal = 66,
    /// A provider or the driver is unavailable.
    Unavailable = 69,
    /// The confirmation is stale; nothing was changed.
    Stale = 70,
    /// Refused by policy, fence or mode; nothing was changed.
    Refused = 71,
    /// Partly done: something is on hold.
    Partial = 72,
    /// The run has not reached the requested state.
    NotConverged = 73,
    TimedOut = 75,
    /// Ended by SIGINT.
    Interrupted = 130,
    /// Ended by SIGTERM.
    Terminated = 143,
}

impl Exit {
    /// The exit code for a document that could not be changed. The change may have been made if
    /// etcd failed or the wait for the leader ended.
    pub fn of_document(error: &std::io::Error) -> Self {
        let is_etcd = error
            .get_ref()
            .is_some_and(<dyn std::error::Error + Send + Sync>::is::<checkpoint::etcd::EtcdError>);
        if is_etcd || error.kind() == std::io::ErrorKind::TimedOut {
            Self::Unavailable
        } else {
            Self::Journal
        }
    }

    /// The hint for a failure that has none of its own.
    const fn help(self) -> Option<&'static str> {
        match self {
            Self::Done | Self::Changes | Self::Interrupted | Self::Terminated => None,
            Self::Usage | Self::Invalid => {
                Some("`levelhead --help` lists the commands and options")
            }
            Self::Internal => Some("`levelhead doctor` checks the local setup"),
            Self::Journal => Some("`levelhead journal verify` checks the journal"),
            Self::Unavailable => Some("`levelhead doctor` checks the driver and providers"),
            Self::Stale | Self::Refused | Self::Partial | Self::NotConverged | Self::TimedOut => {
                Some("`levelhead status` shows the current state")
            }
        }
    }
}

/// A failed command: its exit code, message and suggested fix.
#[derive(Clone, Debug)]
pub struct Failure {
    pub exit: Exit,
    /// Lower-case, with its causes.
    pub message: String,
    /// A rendered source excerpt that shows the error, possibly with colours.
    pub excerpt: Option<String>,
    /// Extra lines, such as the changes that made a plan stale.
    pub details: Vec<String>,
    /// The command or action that fixes the problem, printed after `next:`.
    pub hint: Option<String>,
    /// Structured details that replace `details` under `--json`.
    pub json: Option<Box<serde_json::Value>>,
    /// The code and data of the refusal behind this failure, if it has one.
    pub refusal: Option<Box<RefusalCode>>,
}

/// The result of a verb.
pub type Outcome = Result<Exit, Failure>;

impl Failure {
    pub fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self {
            exit,
            message: message.into(),
            excerpt: None,
            details: Vec::new(),
            hint: None,
            json: None,
            refusal: None,
        }
    }

    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Adds the exit code's default hint if there is no other.
    #[must_use]
    pub fn with_default_hint(self) -> Self {
        let hint = self.hint.or_else(|| self.exit.help().map(str::to_owned));
        Self { hint, ..self }
    }

    /// Completes the suggested commands with the user's file, state directory and driver flags.
    #[must_use]
    pub fn with_run_flags(self, place: &CommandHints) -> Self {
        let this = self.with_default_hint();
        let hint = this.hint.map(|hint| place.text(&hint));
        let details = this.details.iter().map(|detail| place.text(detail)).collect();
        let excerpt = this.excerpt.map(|excerpt| place.text(&excerpt));
        Self { excerpt, details, hint, ..this }
    }

    /// An unexpected error that occurred while `doing` something.
    pub fn internal(doing: &str, error: &dyn Error) -> Self {
        Self::new(Exit::Internal, format!("{doing}: {}", chain(error)))
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        let exit = match refusal.kind {
            RefusalKind::Invalid => Exit::Invalid,
            RefusalKind::Stale => Exit::Stale,
            RefusalKind::Forbidden => Exit::Refused,
            RefusalKind::Journal => Exit::Journal,
            RefusalKind::Unavailable | RefusalKind::Busy => Exit::Unavailable,
        };
        let details = refusal.details().to_vec();
        let message = match refusal.kind {
            RefusalKind::Unavailable | RefusalKind::Busy => refusal.message,
            // The last line may quote a program.
            RefusalKind::Forbidden if refusal.message.contains('\n') => {
                format!("{}\nnothing was changed", refusal.message)
            }
            RefusalKind::Invalid
            | RefusalKind::Stale
            | RefusalKind::Forbidden
            | RefusalKind::Journal => format!("{}; nothing was changed", refusal.message),
        };
        let room = (exit == Exit::Journal).then(|| DISK_HINT.to_owned());
        let hint = refusal.hint.or(room);
        let code = (refusal.code != RefusalCode::Other).then(|| Box::new(refusal.code));
        Self { details, hint, refusal: code, ..Self::new(exit, message) }
    }
}

impl From<released::Refusal> for Failure {
    fn from(refusal: released::Refusal) -> Self {
        Refusal::from(refusal).into()
    }
}

impl From<RequestError> for Failure {
    fn from(error: RequestError) -> Self {
        match error {
            RequestError::Refused(refusal) => refusal.into(),
            RequestError::Failed(error) => error.into(),
        }
    }
}

impl From<PlanError> for Failure {
    fn from(error: PlanError) -> Self {
        match error {
            PlanError::Start(error) => error.into(),
            PlanError::Refused(refusal) => refusal.into(),
        }
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Refused(refusal) => refusal.into(),
            CallError::Untrusted { .. } => Self::new(Exit::Unavailable, chain(&error)).hint(
                "check that the driver's --tls-cert is valid for this host and signed by --ca",
            ),
            CallError::Socket { .. }
            | CallError::Broken(_)
            | CallError::Answer(_)
            | CallError::Call(_) => Self::new(Exit::Unavailable, chain(&error))
                .hint("check that a driver is running there; `levelhead driver` starts one"),
        }
    }
}

impl From<StartError> for Failure {
    fn from(error: StartError) -> Self {
        let exit = match &error {
            StartError::Journal(OpenError::Held { .. } | OpenError::Leased { .. }) => Exit::Refused,
            StartError::Journal(_) => Exit::Journal,
            StartError::Provider { .. } | StartError::UnknownKind { .. } => Exit::Unavailable,
        };
        let failure = Self::new(exit, chain(&error));
        match &error {
            StartError::Journal(OpenError::Held { owner, .. }) => {
                let since = owner.as_ref().map(|o| super::style::time(o.started));
                let since = since.map_or_else(String::new, |at| format!(", running since {at}"));
                let message = format!("{}{since}; nothing was changed", failure.message);
                Self { message, ..failure }.hint("use that driver: `levelhead status` shows it")
            }
            StartError::Journal(OpenError::Leased { lease, .. }) => {
                let until = super::style::time(lease.lease.until);
                let message = format!("{}, at {until}; nothing was changed", failure.message);
                Self { message, ..failure }.hint(
                    "shut that controller down gracefully to release its leases, or wait until they expire",
                )
            }
            StartError::Journal(OpenError::Damaged { path, .. }) => {
                let details = super::journal_error::repair_commands(path);
                let message = format!("{}; nothing was changed", failure.message);
                Self { message, details, ..failure }
            }
            StartError::Journal(error) => failure.hint(open_error_hint(error)),
            StartError::Provider { .. } | StartError::UnknownKind { .. } => failure,
        }
    }
}

/// The hint for a journal that cannot be opened.
pub fn open_error_hint(error: &OpenError) -> String {
    match error {
        OpenError::Missing { .. } => "`levelhead up` starts the run".to_owned(),
        OpenError::OtherRun { .. } => {
            "pass this run's own directory with --state-dir DIR".to_owned()
        }
        OpenError::NewerSchema { .. } => {
            "upgrade levelhead to at least the version that wrote it".to_owned()
        }
        OpenError::OlderSchema { .. } => {
            "`levelhead up` or `levelhead driver` migrates it".to_owned()
        }
        OpenError::Unsafe { .. } => {
            "check where it came from and remove it, or use another --state-dir".to_owned()
        }
        OpenError::Narrow { path, wanted, .. } => {
            format!("run `chmod {wanted:04o} {}`, or use another --state-dir", path.display())
        }
        OpenError::Io { .. } if error.is_busy() => {
            "close the program that has locked the journal, such as an sqlite3 shell, and try again"
                .to_owned()
        }
        OpenError::Io { .. } => DISK_HINT.to_owned(),
        OpenError::Held { .. } | OpenError::Leased { .. } | OpenError::Damaged { .. } => {
            "`levelhead journal verify` checks the journal".to_owned()
        }
    }
}

impl From<OfflineError> for Failure {
    fn from(error: OfflineError) -> Self {
        match error {
            OfflineError::Journal(error) => StartError::Journal(error).into(),
            OfflineError::Start(error) => error.into(),
            OfflineError::Refused(refusal) => refusal.into(),
        }
    }
}

impl From<DriveError> for Failure {
    fn from(error: DriveError) -> Self {
        let DriveError::Journal(cause) = &error;
        if let StoreError::Fenced { .. } = cause {
            return Self::new(Exit::Refused, chain(&error))
                .hint("a newer driver has taken over; `levelhead status` shows it");
        }
        Self::new(Exit::Journal, chain(&error)).hint(DISK_HINT)
    }
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Self {
        let styled = super::style::stderr_is_styled();
        let (message, hint) = match &error {
            ConfigError::Read(_) => {
                ("cannot read the cluster file", "`levelhead init` writes a starter file")
            }
            ConfigError::Invalid(problems) if problems.has_broken_syntax() => (
                "the cluster file is not valid",
                "fix the errors above, then run `levelhead validate`; a syntax error may hide others",
            ),
            ConfigError::Invalid(_) => (
                "the cluster file is not valid",
                "fix the errors above, then run `levelhead validate`",
            ),
        };
        let excerpt = Some(error.render(styled).trim_end().to_owned());
        let json = Some(Box::new(error.to_json()));
        Self { excerpt, json, ..Self::new(Exit::Invalid, message) }.hint(hint)
    }
}
