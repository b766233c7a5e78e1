//! Logs in to a host once, and runs commands over that connection.
//!
//! A connection is an `ssh` master process with a control socket in the provider's directory. It
//! outlives the program that opened it, so the next command or driver needs no new login.

use std::{
    ffi::OsString,
    io,
    path::{Path, PathBuf},
    process::{Output, Stdio},
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use executor_plugin::ProviderEnv;
use executor_util::documents::Documents;
use tokio::{
    io::AsyncReadExt as _,
    net::UnixStream,
    process::{Child, Command},
    sync::{Mutex, Semaphore},
    time::timeout,
};

use super::{
    error::{LinkError, LinkErrorKind, is_turned_away, reason},
    files::{create_private, short_name},
    install::{Rejected, Survey},
    login_budget,
    options::{SshOptions, resolve},
    pin::Pin,
    quote::command_line,
    target::Target,
};

/// Settings that the user's config must not change. For `ssh`, the first value of a setting wins.
const FIXED: [&str; 6] = [
    "BatchMode=yes",
    "RemoteCommand=none",
    "PermitLocalCommand=no",
    "ClearAllForwardings=yes",
    "NoHostAuthenticationForLocalhost=no",
    "LogLevel=ERROR",
];
/// Settings that `ssh_options` may change. A dead connection is noticed within 20 seconds.
const DEFAULTS: [&str; 3] = ["ConnectTimeout=10", "ServerAliveInterval=5", "ServerAliveCountMax=3"];
/// Covers what `ConnectTimeout` does not, such as an agent or a jump host that waits for a person.
const LOGIN_TIME_MAX: Duration = Duration::from_mins(1);
/// How long a login counts towards the limit. Dead hosts must not keep the others waiting.
const LOGIN_TURN: Duration = Duration::from_secs(1);
const BUDGET_POLL: Duration = Duration::from_millis(250);
/// By default sshd drops logins once 10 are pending, and all hosts may share one jump host.
static LOGINS: Semaphore = Semaphore::const_new(8);

/// The connections to one host. Clones share them.
#[derive(Clone, Debug)]
pub struct Link(pub(super) Arc<Shared>);

#[derive(Debug)]
pub(super) struct Shared {
    target: Target,
    pub(super) options: SshOptions,
    pub(super) base_dir: PathBuf,
    /// The working directory of `ssh`. Sockets have relative paths, which are always short enough.
    pub(super) dir: PathBuf,
    documents: Documents,
    /// Set for a rented machine.
    pin: Option<Pin>,
    /// True if the logins come from another host, so that they do not count against this one's budget.
    is_relayed: bool,
    /// The arguments with which this program takes the place of `ssh`.
    carrier: Option<Vec<OsString>>,
    pub(super) commands: Master,
    pub(super) root: OnceLock<String>,
    pub(super) last_survey: std::sync::Mutex<Option<Survey>>,
    /// Held during an installation. Has the last upload that the host could not use.
    pub(super) installing: Mutex<Option<Rejected>>,
}

/// One shared connection.
#[derive(Debug)]
pub(super) struct Master {
    pub(super) socket: String,
    /// How long it stays open without a command.
    persist: &'static str,
    /// Held during a login. Has the last failure and its time.
    login: Mutex<Option<(Instant, LinkError)>>,
}

impl Master {
    pub(super) fn new(socket: String, persist: &'static str) -> Self {
        Self { socket, persist, login: Mutex::default() }
    }
}

impl Link {
    /// A link to a host whose key is in the user's `known_hosts`. Nothing is opened yet.
    pub fn new(target: Target, options: &SshOptions, env: &ProviderEnv) -> Self {
        Self(Arc::new(Self::shared(target, options, env, None)))
    }

    /// A link to `target` with this one's host as the jump host. `env` is the same for both.
    #[doc(hidden)]
    #[must_use]
    pub fn onward(&self, target: Target, env: &ProviderEnv) -> Self {
        let login = self.login_command(&self.0.commands, "no");
        let words: Vec<_> = login
            .as_std()
            .get_args()
            .map(|word| word.to_string_lossy().replace('%', "%%"))
            .collect();
        let mut jump = vec!["ssh", "-W", "[%h]:%p"];
        jump.extend(words.iter().map(String::as_str));
        let mut options = self.0.options.clone();
        // `ssh` adds the `exec` itself.
        options.settings.insert(0, command_line(&jump).replacen("exec ", "ProxyCommand=", 1));
        Self(Arc::new(Shared { is_relayed: true, ..Self::shared(target, &options, env, None) }))
    }

    /// A link without SSH. Each command follows `arguments` of this program, `--terminal` if it needs one, and `--`.
    #[doc(hidden)]
    pub fn carried(target: Target, env: &ProviderEnv, arguments: Vec<OsString>) -> Self {
        Self(Arc::new(Shared {
            carrier: Some(arguments),
            ..Self::shared(target, &SshOptions::default(), env, None)
        }))
    }

    pub(super) fn carrier(
        &self,
        argv: &[&str],
        with_terminal: bool,
    ) -> Option<std::process::Command> {
        let arguments = self.0.carrier.as_ref()?;
        let mut command = std::process::Command::new(executor_os::executable::running());
        command.args(arguments).args(with_terminal.then_some("--terminal")).arg("--").args(argv);
        Some(command)
    }

    /// A link to the rented machine of `lease`, whose key is pinned at the first contact.
    pub fn pinned(target: Target, options: &SshOptions, env: &ProviderEnv, lease: &str) -> Self {
        Self(Arc::new(Self::shared(
            target,
            options,
            env,
            Some(format!("{}.key", short_name(lease))),
        )))
    }

    fn shared(
        target: Target,
        options: &SshOptions,
        env: &ProviderEnv,
        pin: Option<String>,
    ) -> Shared {
        // Changed options need a new login.
        let name = short_name(&format!("{target} {pin:?} {options:?}"));
        let (dir, documents) = (env.state_dir.join("ssh"), Documents::of(&env.state_dir));
        Shared {
            is_relayed: false,
            carrier: None,
            commands: Master::new(format!("{name}.commands"), "15"),
            target,
            options: options.clone(),
            base_dir: env.base_dir.clone(),
            pin: pin.map(|name| Pin::new(name, &dir, documents.folder("ssh"))),
            dir,
            documents,
            root: OnceLock::new(),
            last_survey: std::sync::Mutex::default(),
            installing: Mutex::default(),
        }
    }

    pub(crate) fn target(&self) -> &Target {
        &self.0.target
    }

    /// The local directory for everything about the provider's hosts.
    pub(crate) fn dir(&self) -> &Path {
        &self.0.dir
    }

    /// The documents of the provider.
    pub(crate) fn documents(&self) -> &Documents {
        &self.0.documents
    }

    pub(super) fn is_rented(&self) -> bool {
        self.0.pin.is_some()
    }

    /// True if nodes are reached at the host's address, without tunnels.
    pub(crate) fn is_direct(&self) -> bool {
        self.0.options.direct
    }

    /// The name or address that the host has after the user's SSH config is applied.
    #[doc(hidden)]
    pub async fn host_name(&self) -> String {
        // tidy: reads the output of ssh
        let settings = self.settings().await;
        let name = settings.lines().find_map(|line| line.strip_prefix("hostname "));
        name.unwrap_or(self.target().host()).to_owned()
    }

    /// The settings that `ssh` would log in with, one on each line.
    pub(super) async fn settings(&self) -> String {
        let mut ssh = self.ssh();
        let login = self.login_command(&self.0.commands, "no");
        ssh.current_dir("/").arg("-G").args(login.as_std().get_args());
        let settings = ssh.output().await.map(|output| output.stdout).unwrap_or_default();
        String::from_utf8_lossy(&settings).into_owned()
    }

    /// Starts `argv` on the host, with all three streams piped. Dropping the child closes them, but
    /// does not signal the remote program.
    pub(crate) async fn spawn(&self, argv: &[&str]) -> Result<Child, LinkError> {
        self.connect(&self.0.commands).await?;
        self.session(argv).stdin(Stdio::piped()).spawn().map_err(cannot_run)
    }

    /// Runs `argv` on the host to its end. It must not exit with 255, which `ssh` uses.
    pub(crate) async fn run(&self, argv: &[&str], stdin: Stdio) -> Result<Output, LinkError> {
        self.connect(&self.0.commands).await?;
        self.outcome(self.session(argv).stdin(stdin).output().await)
    }

    /// Tells the end of a remote command from a failure of `ssh`.
    pub(super) fn outcome(&self, output: io::Result<Output>) -> Result<Output, LinkError> {
        let output = output.map_err(cannot_run)?;
        if output.status.code().is_some_and(|code| code != 255) {
            return Ok(output);
        }
        let (target, stderr) = (self.target(), String::from_utf8_lossy(&output.stderr));
        Err(LinkError::unreachable(format!("lost the connection to {target}: {}", reason(&stderr))))
    }

    /// Closes the connection to a rented machine, and forgets its pinned key.
    pub async fn discard(&self) {
        self.disconnect(&self.0.commands).await;
        if let Some(pin) = &self.0.pin {
            pin.forget().await;
        }
    }

    fn session(&self, argv: &[&str]) -> Command {
        if let Some(mut carrier) = self.carrier(argv, false).map(Command::from) {
            carrier
                .process_group(0)
                .kill_on_drop(true)
                .stdout(Stdio::piped())
                .stderr(Stdio::piped());
            return carrier;
        }
        let mut ssh = self.login_command(&self.0.commands, "no");
        ssh.arg(command_line(argv));
        ssh
    }

    /// Opens a connection unless it is open. Callers that waited for a login share its failure.
    pub(super) async fn connect(&self, master: &Master) -> Result<(), LinkError> {
        if self.0.carrier.is_some() {
            return create_private(&self.0.dir).map_err(|error| {
                LinkError::unusable(format!("cannot create {}: {error}", self.0.dir.display()))
            });
        }
        let asked = Instant::now();
        let mut last = master.login.lock().await;
        if let Some((_, error)) = last.as_ref().filter(|(at, _)| *at > asked) {
            return Err(error.clone());
        }
        if self.control_socket(master).await.is_some() {
            return Ok(());
        }
        let result = self.log_in(master).await;
        *last = result.clone().err().map(|error| (Instant::now(), error));
        result
    }

    /// Connects to the master process, which is there as long as its connection is open.
    pub(super) async fn control_socket(&self, master: &Master) -> Option<UnixStream> {
        let path = executor_os::sockets::SocketPath::new(&self.0.dir, &master.socket).ok()?;
        // Tokio would drop an owned path before it connects, and a long one is valid only until then.
        UnixStream::connect(&path).await.ok()
    }

    async fn log_in(&self, master: &Master) -> Result<(), LinkError> {
        let (dir, target) = (&self.0.dir, self.target());
        if !self.0.is_relayed {
            login_budget::admit(target)?;
        }
        let made = create_private(dir);
        made.map_err(|e| LinkError::unusable(format!("cannot create {}: {e}", dir.display())))?;
        let first_contact = match &self.0.pin {
            Some(pin) => pin.prepare().await.map_err(|error| self.unpinned("read", &error))?,
            None => None,
        };
        let turn = LOGINS.acquire().await;
        let mut ssh = self.login_command(master, "auto");
        let mut child = ssh.arg("exit").stdout(Stdio::null()).spawn().map_err(cannot_run)?;
        let mut stderr = child.stderr.take();
        drop(timeout(LOGIN_TURN, child.wait()).await);
        drop(turn);
        let Ok(status) = timeout(LOGIN_TIME_MAX, child.wait()).await else {
            let advice = "check that ssh logs in there without a prompt";
            return Err(LinkError::unreachable(format!("the login to {target} hangs; {advice}")));
        };
        if status.map_err(cannot_run)?.code().is_some_and(|code| code != 255) {
            login_budget::note_answer(target);
            let Some(first_contact) = first_contact else { return Ok(()) };
            let Err(error) = first_contact.record().await else { return Ok(()) };
            self.disconnect(master).await;
            return Err(self.unpinned("record", &error));
        }
        let mut text = Vec::new();
        if let Some(stderr) = &mut stderr {
            // A proxy command may keep the pipe open.
            drop(timeout(Duration::from_millis(200), stderr.read_to_end(&mut text)).await);
        }
        let fix = self.0.pin.as_ref().map(Pin::how_to_forget);
        let text = String::from_utf8_lossy(&text);
        let error = LinkError::of_login(target, &text, fix.as_deref());
        if error.kind != LinkErrorKind::Unreachable {
            login_budget::note_answer(target);
        } else if self.0.pin.is_none() && !self.0.is_relayed && is_turned_away(&text) {
            // A rented machine refuses while it boots, and has no such firewall.
            login_budget::note_refusal(target, &error);
        }
        Err(error)
    }

    /// The pause of a loop that reconnects. While the login budget decides, an early try costs nothing.
    pub(crate) fn pause_before_retry(&self, usual: Duration) -> Duration {
        if login_budget::is_limited(self.target()) { BUDGET_POLL } else { usual }
    }

    fn unpinned(&self, verb: &str, error: &io::Error) -> LinkError {
        LinkError::unreachable(format!("cannot {verb} the key of {}: {error}", self.target()))
    }

    pub(super) async fn disconnect(&self, master: &Master) {
        if self.control_socket(master).await.is_some() {
            drop(self.control(master, &["exit"]).await);
        }
    }

    /// Sends a request to the master process, without any login.
    pub(super) async fn control(&self, master: &Master, request: &[&str]) -> io::Result<Output> {
        let mut ssh = self.ssh();
        ssh.args(["-F", "/dev/null", "-S", &master.socket, "-O"]).args(request).arg("host");
        timeout(LOGIN_TIME_MAX, ssh.output()).await?
    }

    fn ssh(&self) -> Command {
        let mut ssh = Command::new("ssh");
        // In its own process group, it does not get the Ctrl-C that is meant for this program.
        ssh.current_dir(&self.0.dir).process_group(0).kill_on_drop(true);
        ssh.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        ssh
    }

    /// A session has the settings of a login too, because `ssh` logs in if the master refuses it.
    pub(super) fn login_command(&self, master: &Master, role: &str) -> Command {
        let Shared { options, base_dir, target, .. } = &*self.0;
        let mut ssh = self.ssh();
        ssh.args(["-T", "-x", "-a", "-S", &master.socket]);
        if let Some(config) = &options.config {
            ssh.arg("-F").arg(resolve(config, base_dir));
        }
        let mut settings = Vec::from(FIXED.map(str::to_owned));
        settings.push(format!("ControlMaster={role}"));
        settings.push(format!("ControlPersist={}", master.persist));
        settings.extend(self.host_key_settings());
        if let Some(key) = options.identity_file(base_dir) {
            settings.extend([path_setting("IdentityFile", &key), "IdentitiesOnly=yes".to_owned()]);
        }
        let settings = settings.iter().chain(&options.settings).map(String::as_str);
        ssh.args(settings.chain(DEFAULTS).flat_map(|setting| ["-o", setting]));
        ssh.args(target.arguments());
        ssh
    }

    fn host_key_settings(&self) -> Vec<String> {
        let Shared { options, base_dir, pin, .. } = &*self.0;
        let accepts_new = pin.is_some() || options.trust_on_first_use;
        let checking = if accepts_new { "accept-new" } else { "yes" };
        let mut settings = vec![format!("StrictHostKeyChecking={checking}")];
        if let Some(pin) = pin {
            // The key belongs to the lease: its address may change, and others had it before.
            settings.push(format!("UserKnownHostsFile={}", pin.file_name()));
            let alone =
                ["HostKeyAlias=machine", "GlobalKnownHostsFile=/dev/null", "CheckHostIP=no"];
            settings.extend(alone.map(str::to_owned));
        } else if let Some(file) = &options.known_hosts {
            settings.push(path_setting("UserKnownHostsFile", &resolve(file, base_dir)));
        }
        settings
    }
}

/// `ssh` splits the value of a setting at spaces, and expands `%` in a path.
fn path_setting(name: &str, path: &Path) -> String {
    let path = path.to_string_lossy().replace('\\', "\\\\").replace('"', "\\\"");
    format!("{name}=\"{}\"", path.replace('%', "%%"))
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to map_err")]
fn cannot_run(error: io::Error) -> LinkError {
    if error.kind() == io::ErrorKind::NotFound {
        LinkError::unusable("`ssh` was not found in PATH; install the OpenSSH client".to_owned())
    } else {
        LinkError::unreachable(format!("cannot run ssh: {error}"))
    }
}
