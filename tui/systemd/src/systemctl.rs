//! Calls `systemctl` for one unit.

use std::{
    collections::BTreeMap,
    env,
    path::{Path, PathBuf},
    process::Stdio,
};

use reconciler_core::tree::CollectTree as _;
use tokio::process::Command;
use tui_session::output::exit::{Exit, Failure};

use super::manager::Properties;

const SYSTEM_UNITS: &str = "/etc/systemd/system";

/// A unit of the system's or the user's service manager.
pub(super) struct Unit {
    pub(super) is_system: bool,
    pub(super) name: String,
}

/// The path for a unit whose name starts with `stem`.
pub(super) fn unit_path(stem: &str, is_system: bool) -> Result<PathBuf, Failure> {
    let name = format!("{stem}.service");
    if is_system {
        return Ok(Path::new(SYSTEM_UNITS).join(name));
    }
    let dir = |variable| env::var_os(variable).map(PathBuf::from).filter(|dir| dir.is_absolute());
    let config = dir("XDG_CONFIG_HOME").or_else(|| Some(dir("HOME")?.join(".config")));
    config.map(|config| config.join("systemd/user").join(name)).ok_or_else(|| {
        Failure::new(Exit::Usage, "cannot find the directory for user units")
            .hint("set HOME, or pass --system")
    })
}

impl Unit {
    pub(crate) fn of(unit: &Path) -> Self {
        let name = unit.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Self { is_system: unit.starts_with(SYSTEM_UNITS), name }
    }

    pub(crate) const fn scope(&self) -> &'static str {
        if self.is_system { "system" } else { "user" }
    }

    /// The command that shows the unit's log.
    pub(super) fn log_command(&self) -> String {
        format!("journalctl --{} -u {}", self.scope(), self.name)
    }

    /// Runs `systemctl VERB UNIT`.
    pub(crate) async fn call(&self, verb: &str) -> Result<(), Failure> {
        self.systemctl(&[verb, &self.name]).await.map(drop)
    }

    pub(crate) async fn reload(&self) -> Result<(), Failure> {
        self.systemctl(&["daemon-reload"]).await.map(drop)
    }

    pub(super) async fn properties(&self) -> Result<Properties, Failure> {
        let names = "--property=ActiveState,After,FragmentPath,LoadState,MainPID,TimeoutStopUSec,\
                     UnitFileState";
        let text = self.systemctl(&["show", names, &self.name]).await?;
        let values: BTreeMap<_, _> =
            text.lines().filter_map(|line| line.split_once('=')).collect_tree();
        let get = |name: &str| values.get(name).copied().unwrap_or_default();
        Ok(Properties {
            is_known: !get("LoadState").is_empty(),
            state: get("ActiveState").to_owned(),
            enablement: get("UnitFileState").to_owned(),
            pid: get("MainPID").parse().ok().filter(|pid| *pid != 0),
            loaded_from: get("FragmentPath").into(),
            after: get("After").split_whitespace().map(str::to_owned).collect(),
            stop_timeout: get("TimeoutStopUSec").parse().ok(),
        })
    }

    async fn systemctl(&self, words: &[&str]) -> Result<String, Failure> {
        let mut command = Command::new("systemctl");
        // A login without PAM lacks the variable, although the user's manager runs.
        if env::var_os("XDG_RUNTIME_DIR").is_none()
            && let Some(runtime) = executor_os::machine::user_runtime_dir()
        {
            command.env("XDG_RUNTIME_DIR", runtime);
        }
        command.arg(format!("--{}", self.scope())).arg("--no-ask-password").args(words);
        let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await;
        let output = output.map_err(|error| {
            Failure::new(Exit::Unavailable, format!("cannot run systemctl: {error}"))
                .hint("`levelhead up` supervises the run without systemd")
        })?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        let stderr = String::from_utf8_lossy(&output.stderr);
        let verb = words.first().unwrap_or(&"");
        let why = stderr.lines().next().unwrap_or_default();
        let hint = match (*verb, self.is_system) {
            ("show", false) => "log in as this user, or install with --system as root; \
                                `levelhead up` supervises the run without systemd"
                .to_owned(),
            ("show", true) => "`levelhead up` supervises the run without systemd".to_owned(),
            _ => self.log_command(),
        };
        let text = format!("`systemctl --{} {verb}` failed: {why}", self.scope());
        Err(Failure::new(Exit::Unavailable, text).hint(hint))
    }
}
