//! The steps that differ between systemd and launchd. "Unit" also stands for a launch agent.

use std::path::{Path, PathBuf};

use jiff::SignedDuration;
use tui_session::{
    context::Context,
    launchd,
    output::exit::{Exit, Failure},
};

use super::{
    launchctl::{self, Agent},
    plist,
    systemctl::{self, Unit},
};

/// The service manager that runs a driver.
pub(super) enum Manager {
    Systemd(Unit),
    Launchd(Agent),
    /// A server without systemd runs the driver in the background. Calls for its unit do nothing.
    Absent,
}

/// The properties of a unit, in systemd's words. Those that a manager lacks are empty.
#[derive(Default)]
pub(super) struct Properties {
    /// True if the manager reported anything about the unit.
    pub(super) is_known: bool,
    pub(super) state: String,
    pub(super) enablement: String,
    /// The driver's process, if it is running.
    pub(super) pid: Option<u32>,
    pub(super) loaded_from: PathBuf,
    pub(super) after: Vec<String>,
    pub(super) stop_timeout: Option<SignedDuration>,
}

impl Properties {
    pub(super) fn is_active(&self) -> bool {
        self.state == "active"
    }

    /// True if the driver runs, or the manager is about to start it again.
    pub(super) fn is_started(&self) -> bool {
        self.pid.is_some() || self.state == "activating"
    }
}

/// The path for a new unit of the run, under this machine's service manager.
pub(super) fn unit_path(context: &Context, is_system: bool) -> Result<PathBuf, Failure> {
    let shape = &context.loaded.shape;
    let stem = format!("levelhead-{}-{:.8}", shape.run, shape.uuid.to_string());
    if !launchd::is_present() {
        return systemctl::unit_path(&stem, is_system);
    }
    if is_system {
        let text = "--system needs systemd; under launchd, the driver is your own LaunchAgent";
        return Err(Failure::new(Exit::Refused, text).hint(suggest("install")));
    }
    launchctl::agent_path(&stem)
}

/// The command for a subcommand of this verb.
pub(super) fn suggest(words: &str) -> String {
    format!("levelhead {} {words}", launchd::service_verb())
}

impl Manager {
    pub(super) fn of(unit: &Path) -> Self {
        if unit.as_os_str().is_empty() {
            Self::Absent
        } else if plist::is_plist(unit) {
            Self::Launchd(Agent::of(unit))
        } else {
            Self::Systemd(Unit::of(unit))
        }
    }

    pub(super) const fn is_absent(&self) -> bool {
        matches!(self, Self::Absent)
    }

    pub(super) const fn is_system(&self) -> bool {
        matches!(self, Self::Systemd(Unit { is_system: true, .. }))
    }

    pub(super) const fn scope(&self) -> &'static str {
        if self.is_system() { "system" } else { "user" }
    }

    pub(super) fn name(&self) -> &str {
        match self {
            Self::Systemd(unit) => &unit.name,
            Self::Launchd(agent) => &agent.label,
            Self::Absent => "",
        }
    }

    /// The command that shows the driver's log.
    pub(super) fn log_command(&self, context: &Context) -> String {
        match self {
            Self::Systemd(unit) => unit.log_command(),
            Self::Launchd(_) => launchctl::log_command(context),
            Self::Absent => "`levelhead support preview` lists the driver's logs".to_owned(),
        }
    }

    pub(super) async fn properties(&self) -> Result<Properties, Failure> {
        match self {
            Self::Systemd(unit) => unit.properties().await,
            Self::Launchd(agent) => agent.properties().await,
            Self::Absent => Ok(Properties::default()),
        }
    }

    /// Has systemd read the unit's file again. launchd does that at each start.
    pub(super) async fn reload(&self) -> Result<(), Failure> {
        let Self::Systemd(unit) = self else { return Ok(()) };
        unit.reload().await
    }

    pub(super) async fn enable(&self) -> Result<(), Failure> {
        match self {
            Self::Systemd(unit) => unit.call("enable").await,
            Self::Launchd(agent) => agent.enable().await,
            Self::Absent => Ok(()),
        }
    }

    /// Prepares the removal of the unit's file. launchd needs nothing, and would remember a
    /// disabled label for ever.
    pub(super) async fn disable(&self) -> Result<(), Failure> {
        let Self::Systemd(unit) = self else { return Ok(()) };
        unit.call("disable").await?;
        // This fails unless the unit has failed.
        drop(unit.call("reset-failed").await);
        Ok(())
    }

    /// Starts the driver unless it runs, and waits until it is ready. The caller limits the time.
    pub(super) async fn start(&self, context: &Context) -> Result<(), Failure> {
        match self {
            Self::Systemd(unit) => {
                // This resets the limit on starts. It fails for a unit that is not loaded.
                drop(unit.call("reset-failed").await);
                unit.call("start").await
            }
            Self::Launchd(agent) => agent.start(context).await,
            Self::Absent => Ok(()),
        }
    }

    /// Stops the driver, and waits until it has exited.
    pub(super) async fn stop(&self) -> Result<(), Failure> {
        match self {
            Self::Systemd(unit) => unit.call("stop").await,
            Self::Launchd(agent) => agent.stop().await,
            Self::Absent => Ok(()),
        }
    }
}
