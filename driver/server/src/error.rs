//! The failures of this crate. Each becomes a [`Failure`] with its exit code and next step.

use std::{collections::BTreeSet, fmt::Display, io, path::PathBuf};

use driver_config::run_variables::UnfitGroup;
use executor_remote::link::Target;
use reconciler_core::id::{ProviderName, RunName, Uuid};

use crate::{
    failure::{DISK_HINT, Exit, Failure},
    journal::Place,
};

pub type Outcome<T = ()> = Result<T, Failure>;

/// Turns an error of this machine into a failure that says what was being done.
pub fn cannot(action: impl Display) -> impl Fn(io::Error) -> Failure {
    move |error| {
        let failure = Failure::new(Exit::Unavailable, format!("cannot {action}: {error}"));
        if error.kind() == io::ErrorKind::StorageFull { failure.hint(DISK_HINT) } else { failure }
    }
}

/// The driver's server cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ServerError {
    #[error("cannot use the driver's server: {0}")]
    Login(#[source] io::Error),
    #[error("lost the connection to {peer}: {source}")]
    ConnectionLost { peer: String, source: io::Error },
    #[error("the connection of this command has ended")]
    CommandEnded,
    #[error("cannot use the driver's server {server}: {source}")]
    NoGreeting { server: String, source: io::Error },
    #[error("the checkout runs an older Levelhead than the driver's server")]
    OlderCheckout,
    #[error("the driver's server cannot take the image of `shape.build`: {0}")]
    NoDocker(#[source] io::Error),
    #[error("cannot create the run's SSH key on the driver's server: {0}")]
    CreateKey(#[source] io::Error),
    #[error(
        "the driver's server cannot log in to a host: {host} refuses the run's key; nothing was \
         changed"
    )]
    KeyRefused { host: Target },
    #[error("the driver's server cannot log in to a host: {0}; nothing was changed")]
    HostUnreachable(#[source] io::Error),
}

impl From<ServerError> for Failure {
    fn from(error: ServerError) -> Self {
        let failure = Self::new(Exit::Unavailable, error.to_string());
        match error {
            ServerError::Login(_) => failure.hint(
                "check that ssh logs in there; if it has a new address, change its `address` in \
                 `hosts`; if that server is lost, set `[driver] host` to another one and run `levelhead driver -d`",
            ),
            ServerError::ConnectionLost { .. } => failure
                .hint("`levelhead status` shows the current state; the command is safe to repeat"),
            ServerError::CommandEnded => failure,
            ServerError::NoGreeting { .. } | ServerError::OlderCheckout => failure.hint(
                "if the provider sets `binary`, that must be the version that the checkout runs",
            ),
            ServerError::NoDocker(_) => failure.hint(
                "install Docker there for this user, or set `shape.build.push` to use a registry",
            ),
            ServerError::CreateKey(_) => {
                failure.hint("install the OpenSSH client there, and repeat the command")
            }
            ServerError::KeyRefused { .. } => failure.hint(
                "its sshd must read ~/.ssh/authorized_keys; check AuthorizedKeysFile there, and \
                 that only the user can write to the home directory",
            ),
            ServerError::HostUnreachable(_) => failure.hint(
                "the server connects directly, without a jump host; give each host an address that \
                 both machines reach",
            ),
        }
    }
}

/// The file or the command line does not suit a driver on a server.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InputError {
    #[error("cannot use `[driver] host`: {reason}")]
    InvalidHost { reason: String },
    #[error("cannot use `[driver] host`: several providers have a host named `{name}`")]
    AmbiguousHost { name: String },
    #[error("`{key}` of provider `{provider}` is not sent to the driver's server")]
    PersonalFile { provider: ProviderName, key: &'static str },
    #[error("cannot send {0} to the driver's server: it is outside the file's folder")]
    OutsideProject(PathBuf),
    #[error("cannot read {0}: there is no such file")]
    NoInputFile(PathBuf),
    #[error("cannot write {0}: it exists, and is never replaced")]
    OutputExists(PathBuf),
    #[error("cannot write {0}: its directory does not exist")]
    NoOutputDirectory(PathBuf),
}

impl From<InputError> for Failure {
    fn from(error: InputError) -> Self {
        let failure = Self::new(Exit::Invalid, error.to_string());
        match error {
            InputError::InvalidHost { .. } | InputError::AmbiguousHost { .. } => {
                failure.hint("write the server's address, as in `host = \"USER@HOST:PORT\"`")
            }
            InputError::PersonalFile { key, .. } => failure
                .hint(format!("remove `{key}`, or set it to an absolute path on that server")),
            InputError::OutsideProject(_) => {
                failure.hint("name a link to it in that folder, or an absolute path on the server")
            }
            InputError::NoInputFile(_) => failure.hint("check the path"),
            InputError::OutputExists(_) => failure.hint("name a new file"),
            InputError::NoOutputDirectory(_) => {
                failure.hint("name a new file in an existing directory")
            }
        }
    }
}

/// The command does not fit the run that the server has.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RunError {
    #[error(
        "this checkout lacks {file}, which the last deploy had, so the nodes would lose {}",
        variables.join(", ")
    )]
    MissingEnvFile { file: PathBuf, variables: Vec<String> },
    #[error("the driver of this run belongs on the server of `[driver] host`")]
    LocalDriver,
    #[error("{server} has another run named `{run}`; nothing was changed")]
    NameTaken { server: Target, run: RunName, uuid: Uuid },
    #[error("the run has been moved to {machine}")]
    OnOtherMachine { machine: String },
    #[error("{place} had the run, but has no journal of it now; nothing was changed")]
    JournalLost { place: Place, quoted_mark: String },
    #[error("the server that had the run's driver is lost, and {host} has a copy of its journal")]
    NotRecovered { host: Target },
    #[error("the run was recovered on {successor}, so the journal on {server} is out of date")]
    Superseded { server: Target, successor: Target },
    #[error("no copy of the journal can be used; nothing was changed")]
    NoUsableCopy,
    #[error("the recovery was not confirmed; nothing was changed")]
    RecoveryNotConfirmed,
    #[error(
        "{host} cannot be reached, and may have a newer copy of the journal; an older one may start a database on outdated data"
    )]
    UnheardCopy { host: Target },
    #[error("without a copy of the journal, the file needs the run's `uuid` to find its nodes")]
    UnknownUuid,
    #[error(
        "the run's directory is {} on {leader}, but {} on {standby}; nothing was changed",
        leader_dir.display(), standby_dir.display()
    )]
    OtherDirectory { leader: Target, leader_dir: PathBuf, standby: Target, standby_dir: PathBuf },
    #[error("a driver of the run is still running on this machine; nothing was changed")]
    LocalDriverRuns,
}

impl From<RunError> for Failure {
    fn from(error: RunError) -> Self {
        let failure = Self::new(Exit::Refused, error.to_string());
        match error {
            RunError::MissingEnvFile { file, .. } => failure.hint(format!(
                "copy {} from that checkout, or create an empty file to go without them",
                file.display()
            )),
            RunError::LocalDriver => failure.hint(
                "`levelhead up` starts the run there, and `levelhead driver -d` its driver",
            ),
            RunError::NameTaken { uuid, .. } => failure
                .hint(format!("choose another `run`, or set `uuid = \"{uuid}\"` to use that one")),
            RunError::OnOtherMachine { .. } => {
                failure.hint("work there, or run `levelhead up` there with `[driver] host` set")
            }
            RunError::NotRecovered { .. } => failure
                .hint("run `levelhead driver -d`, with `[driver] host` set to a server that is up"),
            RunError::Superseded { .. } => failure.hint(
                "`levelhead up` retires the old journal; set `[driver] host` to the new server \
                 first, or the driver moves back",
            ),
            RunError::NoUsableCopy => Failure { exit: Exit::Journal, ..failure }
                .hint("continue the run with `levelhead journal restore BACKUP`"),
            RunError::UnheardCopy { .. } => failure.hint(
                "repeat this once that host answers; if it is lost too, delete it from the file first",
            ),
            RunError::RecoveryNotConfirmed => failure.hint("levelhead up --yes"),
            RunError::UnknownUuid => failure.hint(
                "`ls ~/.levelhead/runs` on a host shows it; put `uuid = \"...\"` at the top of the \
                 file, and run `levelhead up`",
            ),
            RunError::OtherDirectory { .. } => failure.hint(
                "log in to all drivers' servers as the same user, or give the provider an absolute \
                 `remote_dir`",
            ),
            RunError::LocalDriverRuns => {
                failure.hint("stop it with `levelhead driver --stop`, and repeat this command")
            }
            RunError::JournalLost { quoted_mark, .. } => Failure { exit: Exit::Journal, ..failure }
                .hint(format!(
                    "continue it with `levelhead journal restore BACKUP`, or begin a new run \
                     after `rm {quoted_mark}`"
                )),
        }
    }
}

/// A move of the driver is refused, or is in the way.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MoveError {
    #[error("the move was not confirmed; nothing was changed")]
    NotConfirmed,
    #[error("the file needs the run's `uuid` to bring it to this machine; nothing was changed")]
    NeedsUuid { uuid: Uuid },
    #[error("both {from} and {to} have a run named `{run}`; nothing was changed")]
    BothHaveRun { from: Place, to: Place, run: RunName },
    #[error(
        "the driver cannot leave {machine}, which also has {}; nothing was changed",
        nodes.join(", ")
    )]
    LocalNodes { machine: String, nodes: Vec<String> },
    #[error(
        "the driver cannot leave {machine}, which also has {}; nothing was changed",
        data.join(", ")
    )]
    LocalData { machine: String, data: Vec<String> },
    #[error("another command is moving the run; nothing was changed")]
    AlreadyLeaving,
    #[error("another command has taken over the move of this run")]
    Superseded,
    #[error("a saved plan cannot move the driver; nothing was changed")]
    SavedPlan,
    #[error("the driver is being moved to another machine; nothing was changed")]
    UnderWay,
    #[error("another command has started a driver; nothing was moved")]
    DriverStarted,
    #[error("{0} has a run already; nothing was moved")]
    Occupied(PathBuf),
    #[error("another command has started the run on the new server; nothing was moved")]
    StartedAtDestination,
    #[error("a run whose journal is in etcd cannot be moved off its servers; nothing was changed")]
    InEtcd,
}

impl From<MoveError> for Failure {
    fn from(error: MoveError) -> Self {
        let failure = Self::new(Exit::Refused, error.to_string());
        match error {
            MoveError::NotConfirmed => failure.hint("levelhead up --yes"),
            MoveError::NeedsUuid { uuid } => failure.hint(format!(
                "put `uuid = \"{uuid}\"` at the top of the file, run `levelhead up` with \
                 `[driver] host`, and then remove `host` again"
            )),
            MoveError::BothHaveRun { .. } => failure.hint("undo the change of `[driver] host`"),
            MoveError::LocalNodes { .. } => with_second_run(failure).hint(
                "remove those nodes with `levelhead rm GROUP`, or move them to an `ssh` provider with \
                 `levelhead migrate GROUP --to PROVIDER`; then repeat this command",
            ),
            MoveError::LocalData { .. } => with_second_run(failure).hint(
                "save what you need, as with `levelhead volume backup NAME FILE`; then delete a \
                 volume with `levelhead volume delete NAME`, or the data of a node with \
                 `levelhead rm GROUP --volumes`, and repeat this command",
            ),
            MoveError::AlreadyLeaving | MoveError::Superseded => failure.hint("levelhead status"),
            MoveError::SavedPlan
            | MoveError::UnderWay
            | MoveError::DriverStarted
            | MoveError::Occupied(_) => failure.hint("levelhead up"),
            MoveError::StartedAtDestination => failure,
            MoveError::InEtcd => failure.hint(
                "undo the change of `[driver] host`, and run `levelhead journal move --to sqlite` first",
            ),
        }
    }
}

fn with_second_run(mut failure: Failure) -> Failure {
    let advice = "To keep this run and start a second one, give that another `run`.";
    failure.details.push(advice.to_owned());
    failure
}

/// A problem with the variables that the run owns.
#[derive(Debug, thiserror::Error)]
pub(crate) enum VariablesError {
    #[error("the run has no variables yet; they come with its first deploy by this version")]
    NotDeployed,
    #[error("this server lacks the newest version of the run's variables")]
    Lost { by_hand: BTreeSet<String>, is_recovering: bool },
    #[error("the run has no change of `env` to undo")]
    NothingToUndo,
    #[error(transparent)]
    Unfit(UnfitGroup),
    #[error("the deployed file uses {name} as a secret, and could not read it ({why})")]
    InUse { name: String, why: String },
    #[error("a driver on this machine reads only env files, and those lack the values of {}", .0.join(", "))]
    NotInFiles(Vec<String>),
}

impl From<VariablesError> for Failure {
    fn from(error: VariablesError) -> Self {
        let mut failure = Self::new(Exit::Refused, error.to_string());
        match error {
            VariablesError::NotDeployed => failure.hint("levelhead up"),
            VariablesError::NothingToUndo => failure.hint("set the earlier value with `levelhead env set NAME`"),
            VariablesError::Lost { by_hand, is_recovering } => {
                if !by_hand.is_empty() {
                    failure.details.push(format!("These came from `env set`: {}.", Vec::from_iter(by_hand).join(", ")));
                }
                if is_recovering {
                    return failure.hint("run `levelhead driver -d --env-file FILE` with your export, or with a file that has the present values");
                }
                failure.hint("bring back the server that has them; or put the present values into your env file, as from an `env export`, and run `levelhead up --force`")
            }
            VariablesError::Unfit(_) | VariablesError::InUse { .. } => {
                Self { exit: Exit::Invalid, ..failure }.hint("give it a valid value, or first deploy a file that does not need it")
            }
            VariablesError::NotInFiles(_) => failure.hint("with `[driver] host` restored, copy them from `levelhead env export FILE` into your env file or `boot.env`, and `env unset` those in `boot.env`; then repeat the move"),
        }
    }
}
