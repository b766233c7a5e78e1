//! The services that this crate needs from a command line. None of them changes a node, its data or
//! a login.

use std::{
    io,
    path::{Path, PathBuf},
    pin::Pin,
    process::Command,
    sync::Arc,
};

use checkpoint::{local::paths::StatePaths, sqlite::maintenance::backup::BackupError};
use driver_config::{Inputs, Loaded, Resolved};
use driver_controller::Options;
use driver_protocol::history::Undeployed;
use executor_plugin::StageSink;
use executor_remote::link::NoBinary;
use executor_secret::variables::OwnedVariables;
use reconciler_core::{
    desired::ClusterShape,
    hazard::Allowed,
    id::{RunName, Uuid},
    time::Millis,
};

use crate::{Hello, Outcome, ResetFlags, failure::Failure, remote_command::RemoteCommand};

/// The output to the person, from either machine.
pub trait FrontEnd {
    fn note(&self, line: &str);

    /// Reports the progress of a transfer that takes long.
    fn progress(&self, subject: &'static str) -> StageSink;
}

/// The command line on the person's machine.
pub trait CheckoutFrontEnd: FrontEnd {
    /// Loads the file, for a run whose journal is on this machine.
    fn open(&self, purpose: Purpose) -> Outcome<Context>;

    /// Like [`Self::open`], without the file's warnings.
    fn open_quietly(&self, purpose: Purpose) -> Outcome<Context>;

    fn open_on_server(&self, run: RunOnServer, purpose: Purpose) -> Outcome<Context>;

    /// Asks a question. The answer is false without a terminal.
    fn confirm(&self, question: &str) -> Outcome<bool>;

    /// A remote command with the person's arguments, terminals and time zone.
    fn new_remote_command(&self) -> RemoteCommand;

    /// True if the command on the server may use the person's terminal.
    fn has_terminal(&self) -> bool;

    /// Runs `ssh` with the person's streams, gives each signal to `pass_on`, and returns the exit code.
    fn attach(
        &self,
        ssh: Command,
        streams: Streams,
        pass_on: &mut dyn FnMut(i32),
    ) -> io::Result<u8>;

    fn is_quiet(&self) -> bool;

    /// The level at which both machines log to stderr, if the person has asked for that.
    fn log_filter(&self) -> Option<String>;

    fn report_drivers_stopped(&self) -> Outcome;

    /// The refusal for `subject`, a `machine` for which this installation has no binary.
    fn no_binary(&self, subject: &str, machine: &str, error: &NoBinary) -> Failure;

    /// `path` as a word of a suggested command.
    fn quoted(&self, path: &Path) -> String;

    fn length(&self, time: Millis) -> String;
}

/// The command line that answers a checkout on the server.
pub trait ServerFrontEnd: FrontEnd {
    /// Takes over the checkout's settings. It is called first.
    fn begin(&mut self, hello: &Hello);

    /// Loads the run as the last `up` has left it.
    fn open(&self, file: &Path, state: &StatePaths) -> Outcome<Context>;

    /// Completes a suggested command with the person's arguments.
    fn command(&self, words: &str) -> String;

    /// The UUID for a run whose file declares none.
    fn new_uuid(&self, run: &RunName, host_name: &str, state: &StatePaths) -> Uuid;

    /// True if a driver uses `state`, even without the run's lock.
    fn has_standby(&self, state: &StatePaths) -> bool;
}

pub type Context = Box<dyn OpenRun>;
pub type Pending<'a, T> = Pin<Box<dyn Future<Output = Outcome<T>> + 'a>>;

/// A loaded cluster file, with its state directory and its driver on this machine.
pub trait OpenRun {
    fn paths(&self) -> &StatePaths;
    fn base_dir(&self) -> PathBuf;
    fn loaded(&self) -> &Loaded;
    fn resolved(&self) -> Option<&Resolved>;
    fn inputs(&self) -> &Inputs;
    fn is_in_etcd(&self) -> bool;

    /// The checks that the command overrides.
    fn allowed(&self) -> Allowed;

    /// The live shape.
    fn applied(&self) -> Option<&ClusterShape>;

    /// The options of a driver that only observes.
    fn options(&self) -> Options;

    /// The text of the file with its overlays.
    fn render(&self) -> Outcome<String>;

    /// Takes the snapshots and builds the images. Returns the shape that names them.
    fn release(&self, intent: Intent<'_>) -> Outcome<Option<Box<ClusterShape>>>;

    /// The differences between the working copy and the live release.
    fn undeployed(&self) -> Vec<Undeployed>;

    fn migrate_journal(&self) -> Outcome;

    /// Adds the commands that repair the journal to `error`.
    fn backup_failure(&self, error: BackupError) -> Failure;

    /// True if a driver holds the run's lock.
    fn is_driven(&self) -> Outcome<bool>;

    /// True if a driver runs, even if it stands by.
    fn has_driver(&self) -> Outcome<bool>;

    fn control(&self, control: Control) -> Pending<'_, ()>;

    /// True if the installed driver is another build than this program, and not a newer one.
    fn is_upgrade_due(&self) -> Pending<'_, bool>;

    /// Gives the installed driver the binaries for hosts of other architectures.
    fn add_host_binaries(&self);
}

/// A change to the unit or the cron line that runs the driver.
#[derive(Clone, Copy)]
pub enum Control {
    /// Make sure that a driver runs, and returns after a reboot.
    Keep,
    /// Like `Keep`, after a deploy that has already said what the server lacks.
    KeepAfterDeploy,
    Stop,
    /// Stop it, and remove whatever would start it again.
    Retire,
    /// Stop it, and switch it to this program.
    ReplaceBinary,
}

/// The reason that the file is loaded.
#[derive(Clone, Copy)]
pub enum Purpose {
    Apply(ResetFlags),
    /// To work on the run as it is, with the variables of the last `up`.
    Manage,
}

#[derive(Clone, Copy)]
pub enum Intent<'a> {
    Plan,
    Deploy { message: Option<&'a str> },
}

/// A run that a server has, or is to get.
pub struct RunOnServer {
    pub uuid: Uuid,
    pub live: Option<ClusterShape>,
    /// The checkout's state directory.
    pub cache: PathBuf,
    pub variables: Arc<OwnedVariables>,
}

/// The streams of the person that a command on the server gets, beside stderr.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Streams {
    Terminal,
    /// The terminal, for a command that draws on all of it.
    Screen,
    InputAndOutput,
    Output,
}
