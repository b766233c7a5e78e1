//! Calls `systemctl` for one unit.

use std::{
    collections::BTreeMap,
    env,
    path::{Path, PathBuf},
    process::Stdio,
};

use tokio::process::Command;
use tui_session::{
    context::Context,
    output::exit::{Exit, Failure},
};

const SYSTEM_UNITS: &str = "/etc/systemd/system";

/// A unit of the system's or the user's service manager.
pub(super) struct Manager {
    pub(super) is_system: bool,
    pub(super) name: String,
}

/// The properties of a unit.
pub(super) struct Properties(BTreeMap<String, String>);

impl Properties {
    pub(crate) fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    pub(crate) fn is_active(&self) -> bool {
        self.get("ActiveState") == "active"
    }

    /// The driver's process, if it is running.
    pub(crate) fn pid(&self) -> Option<u32> {
        self.get("MainPID").parse().ok().filter(|pid| *pid != 0)
    }
}

/// The path for the run's unit.
pub(super) fn unit_path(context: &Context, is_system: bool) -> Result<PathBuf, Failure> {
    let shape = &context.loaded.shape;
    let name = format!("levelhead-{}-{:.8}.service", shape.run, shape.uuid.to_string());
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

impl Manager {
    pub(crate) fn of(unit: &Path) -> Self {
        let name = unit.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Self { is_system: unit.starts_with(SYSTEM_UNITS), name }
    }

    /// True for a driver that a server without systemd runs in the background. It has no unit, and
    /// calls for one do nothing.
    pub(super) const fn is_absent(&self) -> bool {
        self.name.is_empty()
    }

    pub(crate) const fn scope(&self) -> &'static str {
        if self.is_system { "system" } else { "user" }
    }

    /// The command that shows the unit's log.
    pub(super) fn log_command(&self) -> String {
        if self.is_absent() {
            return "`levelhead support preview` lists the driver's logs".to_owned();
        }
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
        let pairs = text.lines().filter_map(|line| line.split_once('='));
        Ok(Properties(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()))
    }

    async fn systemctl(&self, words: &[&str]) -> Result<String, Failure> {
        if self.is_absent() {
            return Ok(String::new());
        }
        let mut command = Command::new("systemctl");
        // A login without PAM lacks the variable, although the user's manager runs.
        let runtime = PathBuf::from(format!("/run/user/{}", rustix::process::geteuid().as_raw()));
        if env::var_os("XDG_RUNTIME_DIR").is_none() && runtime.is_dir() {
            command.env("XDG_RUNTIME_DIR", runtime);
        }
        command.arg(format!("--{}", self.scope())).arg("--no-ask-password").args(words);
        let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await;
        let output = output.map_err(|error| {
            Failure::new(Exit::Unavailable, format!("cannot run systemctl: {error}"))
                .hint("`levelhead up -d` supervises the run without systemd")
        })?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        let stderr = String::from_utf8_lossy(&output.stderr);
        let (verb, why) = (words.first().unwrap_or(&""), stderr.lines().next().unwrap_or_default());
        let hint = match (*verb, self.is_system) {
            ("show", false) => "log in as this user, or install with --system as root; \
                                `levelhead up -d` supervises the run without systemd"
                .to_owned(),
            ("show", true) => "`levelhead up -d` supervises the run without systemd".to_owned(),
            _ => self.log_command(),
        };
        let text = format!("`systemctl --{} {verb}` failed: {why}", self.scope());
        Err(Failure::new(Exit::Unavailable, text).hint(hint))
    }
}
