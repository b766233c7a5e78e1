//! The connection that carries a host's tunnels.
//!
//! It is separate from the one for commands, so that logs and uploads do not delay traffic. It stays
//! open until it is closed here, also while no driver runs.

use std::{fs, process::Stdio, time::Duration};

use tokio::time::timeout;

use super::{
    connection::{Link, Master},
    error::{LinkError, reason},
    files::short_name,
};

/// A host that takes longer to run an empty command counts as unreachable.
const ROUND_TRIP_MAX: Duration = Duration::from_secs(3);
const LOGIN_MAX: Duration = Duration::from_secs(10);

/// One port forwarding, as the two arguments that `ssh` takes for it.
pub(crate) type Forwarding = [String; 2];

#[derive(Debug)]
pub(crate) struct Forwarder {
    pub(crate) link: Link,
    master: Master,
}

impl Forwarder {
    /// `name` identifies the host, so that tunnels stay up if its address or options are edited.
    pub(crate) fn new(link: Link, name: &str) -> Self {
        Self { link, master: Master::new(format!("{}.tunnels", short_name(name)), "yes") }
    }

    /// A name for the open connection that no later one has.
    pub(crate) async fn connection(&self) -> Option<String> {
        self.link.control_socket(&self.master).await?;
        let socket = fs::metadata(self.link.dir().join(&self.master.socket)).ok()?;
        Some(short_name(&format!("{:?}", socket.modified().ok()?)).chars().take(8).collect())
    }

    /// Opens the connection unless it is open, and returns its name.
    pub(crate) async fn connect(&self) -> Result<String, LinkError> {
        self.link.connect(&self.master).await?;
        self.connection().await.ok_or_else(|| self.broken())
    }

    pub(crate) fn broken(&self) -> LinkError {
        LinkError::unreachable(format!("the tunnels to {} are down", self.link.target()))
    }

    /// Resolves once the connection is not open.
    pub(crate) async fn closed(&self) {
        if let Some(mut socket) = self.link.control_socket(&self.master).await {
            drop(tokio::io::copy(&mut socket, &mut tokio::io::sink()).await);
        }
    }

    pub(crate) async fn disconnect(&self) {
        self.link.disconnect(&self.master).await;
    }

    /// Adds a forwarding unless the connection has it. `refused` explains a failure.
    pub(crate) async fn add(
        &self,
        [flag, spec]: &Forwarding,
        refused: impl FnOnce(&str) -> String,
    ) -> Result<(), LinkError> {
        let output = self.link.control(&self.master, &["forward", flag, spec]).await;
        match output {
            Ok(output) if output.status.success() => Ok(()),
            Ok(output) if self.connection().await.is_some() => {
                let stderr = String::from_utf8_lossy(&output.stderr);
                Err(LinkError::unusable(refused(reason(stderr.lines().next().unwrap_or_default()))))
            }
            Ok(_) | Err(_) => Err(self.broken()),
        }
    }

    /// Removes a forwarding if the connection has it.
    pub(crate) async fn remove(&self, [flag, spec]: &Forwarding) {
        drop(self.link.control(&self.master, &["cancel", flag, spec]).await);
    }

    /// True if the host's sshd refuses every tunnel to its ports. A forwarding is accepted without
    /// asking it, and only a login of its own gets the reason for a refused connection. `None` if that
    /// login fails.
    pub(crate) async fn is_prohibited(&self) -> Option<bool> {
        // tidy: reads the output of ssh
        let login = self.link.login_command(&Master::new("none".to_owned(), "no"), "no");
        let login = login.as_std();
        let mut ssh = tokio::process::Command::new(login.get_program());
        ssh.args(["-o", "LogLevel=INFO", "-W", "127.0.0.1:1"]).args(login.get_args());
        ssh.current_dir(self.link.dir()).stdin(Stdio::null()).process_group(0).kill_on_drop(true);
        let Ok(Ok(output)) = timeout(LOGIN_MAX, ssh.output()).await else { return None };
        let stderr = String::from_utf8_lossy(&output.stderr);
        let has_answered = output.status.success() || stderr.contains("open failed");
        has_answered.then(|| stderr.contains("administratively prohibited"))
    }

    /// Whether the host's sshd accepts a forwarding of its own ports, which nearly always means that it
    /// allows both directions. This needs no login. `None` if no connection is open.
    pub(crate) async fn accepts_remote_forwarding(&self) -> Option<bool> {
        const NOWHERE: &str = "127.0.0.1:0:127.0.0.1:1";
        let master = &self.link.0.commands;
        self.link.control_socket(master).await?;
        let request = |verb| async move {
            timeout(ROUND_TRIP_MAX, self.link.control(master, &[verb, "-R", NOWHERE])).await
        };
        let Ok(Ok(output)) = request("forward").await else { return None };
        if output.status.success() {
            drop(request("cancel").await);
        }
        Some(output.status.success())
    }

    /// Checks that the host answers now. An open connection may be dead for some seconds.
    pub(crate) async fn round_trip(&self) -> Result<(), LinkError> {
        let mut ssh = self.link.login_command(&self.master, "no");
        ssh.arg("exit").stdout(Stdio::null()).stderr(Stdio::null());
        match timeout(ROUND_TRIP_MAX, ssh.status()).await {
            Ok(Ok(status)) if status.success() => Ok(()),
            Ok(_) | Err(_) => {
                Err(LinkError::unreachable(format!("{} does not answer", self.link.target())))
            }
        }
    }
}
