//! Calls `launchctl` for one launch agent.
//!
//! The state comes from `launchctl list`, because the manual forbids relying on `print`. That list
//! covers only the caller's session, so an agent is managed from the kind of session that installed it.

use std::{
    env,
    fs::{self, OpenOptions},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use checkpoint::local::make_dir;
use driver_client::DriverClient;
use driver_event_loop::providers::StartError;
use executor_os::process_exists;
use rustix::process::geteuid;
use tokio::{
    process::Command,
    time::{Instant, sleep},
};
use tui_session::{
    context::Context,
    output::exit::{Exit, Failure},
};
use tui_text::command_hint::quoted;

use super::{
    files,
    manager::Properties,
    plist::{self, Session},
};

const POLL_PERIOD: Duration = Duration::from_millis(200);
/// By then launchd has killed a driver that ignores SIGTERM.
const STOP_TIMEOUT: Duration = Duration::from_secs(plist::EXIT_TIMEOUT_SECS + 10);
const WITHOUT_LAUNCHD: &str = "`levelhead up` supervises the run without launchd";

pub(super) struct Agent {
    pub(super) label: String,
    file: PathBuf,
}

/// A row of `launchctl list`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Job {
    pid: Option<u32>,
    /// True if its last process was killed or exited with an error.
    has_failed: bool,
}

pub(super) fn agent_path(label: &str) -> Result<PathBuf, Failure> {
    let Some(home) = env::home_dir().filter(|home| home.is_absolute()) else {
        let text = "cannot find the directory for LaunchAgents";
        return Err(Failure::new(Exit::Usage, text).hint("set HOME"));
    };
    Ok(home.join(format!("Library/LaunchAgents/{label}.plist")))
}

/// The file for the driver's fatal errors. A background driver uses the same one.
pub(super) fn stderr_path(context: &Context) -> PathBuf {
    context.paths.logs().join("background.stderr")
}

pub(super) fn log_command(context: &Context) -> String {
    format!("tail {}/*", quoted(&context.paths.logs()))
}

impl Agent {
    pub(super) fn of(file: &Path) -> Self {
        let label = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        Self { label, file: file.to_owned() }
    }

    /// The session of this command. Fails if the agent was installed for another.
    pub(super) async fn session(&self) -> Result<Session, Failure> {
        let name = launchctl(&["managername"]).await?;
        let Some(own) = Session::named(name.trim()) else {
            let text = format!("a LaunchAgent cannot run in launchd's {} session", name.trim());
            return Err(Failure::new(Exit::Refused, text)
                .hint("run this command as yourself, without sudo"));
        };
        let text = fs::read_to_string(&self.file).unwrap_or_default();
        let installed = Session::of_plist(&text).unwrap_or(own);
        if installed == own {
            return Ok(own);
        }
        let text = format!(
            "{} belongs to launchd's {} session, and this is the {} session; nothing was changed",
            self.label,
            installed.name(),
            own.name(),
        );
        Err(Failure::new(Exit::Refused, text).hint(match installed {
            Session::Aqua => "repeat this command in a terminal on the Mac's desktop",
            Session::Background => "repeat this command in an SSH login to the Mac",
        }))
    }

    async fn domain(&self) -> Result<String, Failure> {
        let kind = match self.session().await? {
            Session::Aqua => "gui",
            Session::Background => "user",
        };
        Ok(format!("{kind}/{}", geteuid().as_raw()))
    }

    async fn target(&self) -> Result<String, Failure> {
        Ok(format!("{}/{}", self.domain().await?, self.label))
    }

    /// Returns `None` unless the agent is loaded.
    async fn job(&self) -> Result<Option<Job>, Failure> {
        Ok(find_job(&launchctl(&["list"]).await?, &self.label))
    }

    pub(super) async fn properties(&self) -> Result<Properties, Failure> {
        let overrides = launchctl(&["print-disabled", &self.domain().await?]).await?;
        let is_enabled = self.file.exists() && !is_disabled(&overrides, &self.label);
        let job = self.job().await?;
        let state = match job {
            Some(Job { pid: Some(_), .. }) => "active",
            Some(Job { has_failed: true, .. }) => "activating",
            Some(_) | None => "inactive",
        };
        Ok(Properties {
            is_known: job.is_some(),
            state: state.to_owned(),
            enablement: if is_enabled { "enabled" } else { "disabled" }.to_owned(),
            pid: job.and_then(|job| job.pid),
            ..Properties::default()
        })
    }

    pub(super) async fn enable(&self) -> Result<(), Failure> {
        launchctl(&["enable", &self.target().await?]).await.map(drop)
    }

    /// launchd has no notification of readiness, so this asks the driver.
    pub(super) async fn start(&self, context: &Context) -> Result<(), Failure> {
        if self.job().await?.is_none() {
            self.load(context).await?;
        }
        let mut first_pid = None;
        while let Some(job) = self.job().await? {
            first_pid = first_pid.or(job.pid);
            if job.pid != first_pid || (job.pid.is_none() && job.has_failed) {
                break;
            }
            if job.pid.is_some() && is_ready(context).await? {
                return Ok(());
            }
            sleep(POLL_PERIOD).await;
        }
        let text = "the driver exited before it was ready";
        Err(Failure::new(Exit::Unavailable, text).hint(log_command(context)))
    }

    async fn load(&self, context: &Context) -> Result<(), Failure> {
        // launchd would make the file readable by everyone.
        make_dir(&context.paths.logs()).map_err(StartError::Journal)?;
        let stderr = stderr_path(context);
        let created = OpenOptions::new().create(true).append(true).mode(0o600).open(&stderr);
        created.map_err(files::unwritable(&stderr))?;
        // Unlike systemd, launchd refuses to start a disabled service.
        self.enable().await?;
        launchctl(&["bootstrap", &self.domain().await?, &self.file.to_string_lossy()])
            .await
            .map(drop)
    }

    /// Unloads the agent, since launchd would restart a driver that only got a signal.
    pub(super) async fn stop(&self) -> Result<(), Failure> {
        let target = self.target().await?;
        let Some(job) = self.job().await? else { return Ok(()) };
        // `bootout` may return, even with an error, while the driver is still exiting.
        let requested = launchctl(&["bootout", &target]).await;
        let deadline = Instant::now() + STOP_TIMEOUT;
        while job.pid.is_some_and(process_exists) || self.job().await?.is_some() {
            if Instant::now() >= deadline {
                requested?;
                let text = format!("launchd did not stop {} in time", self.label);
                return Err(
                    Failure::new(Exit::TimedOut, text).hint(format!("launchctl print {target}"))
                );
            }
            sleep(POLL_PERIOD).await;
        }
        Ok(())
    }
}

async fn is_ready(context: &Context) -> Result<bool, Failure> {
    // A driver that is starting has its lock before its socket, so an error means "not yet".
    if let Ok(Some(DriverClient::Attached(client))) = context.attached().await {
        return Ok(client.is_ready().await);
    }
    context.is_standing_by()
}

fn find_job(list: &str, label: &str) -> Option<Job> {
    list.lines().find_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [pid, status, name] if name == label => Some(Job {
            pid: pid.parse().ok(),
            has_failed: status.parse::<i32>().is_ok_and(|status| status != 0),
        }),
        _ => None,
    })
}

fn is_disabled(overrides: &str, label: &str) -> bool {
    let start = format!("\"{label}\" => ");
    let value = overrides.lines().find_map(|line| line.trim().strip_prefix(&start));
    matches!(value, Some("disabled" | "true"))
}

async fn launchctl(words: &[&str]) -> Result<String, Failure> {
    let failure = |text: String| Failure::new(Exit::Unavailable, text).hint(WITHOUT_LAUNCHD);
    let mut command = Command::new("launchctl");
    let output = command.args(words).stdin(Stdio::null()).kill_on_drop(true).output().await;
    let output = output.map_err(|error| failure(format!("cannot run launchctl: {error}")))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    let why = stderr.lines().next().map_or_else(|| output.status.to_string(), str::to_owned);
    Err(failure(format!("`launchctl {}` failed: {why}", words.join(" "))))
}

#[cfg(test)]
mod tests {
    use super::{Job, find_job};

    #[test]
    fn job_is_found_by_its_whole_label() {
        let list = "PID\tStatus\tLabel\n-\t-9\tshop-2\n71\t0\tshop\n";
        assert_eq!(find_job(list, "shop"), Some(Job { pid: Some(71), has_failed: false }));
        assert_eq!(find_job(list, "shop-2"), Some(Job { pid: None, has_failed: true }));
        assert_eq!(find_job(list, "sho"), None);
    }
}
