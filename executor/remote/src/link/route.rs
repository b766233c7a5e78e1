//! The uses of a link by a person's command whose driver is on a server.

use std::{
    io,
    path::Path,
    process::{Command, Output, Stdio},
};

use executor_kit::options::OptionReader;
use executor_plugin::ProviderOptions;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    connection::Link,
    error::{LinkError, LinkErrorKind},
    install::complaint,
    options::{SshOptions, resolve},
    quote::command_line,
    target::Target,
};

/// A host as the user's SSH config describes it, for a machine that lacks that config.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    pub target: Target,
    /// The lines of a `Host` block.
    pub settings: Vec<String>,
    /// The host's lines in the user's `known_hosts` files.
    pub host_keys: Vec<String>,
}

impl From<LinkError> for io::Error {
    fn from(error: LinkError) -> Self {
        let is_denied = error.kind == LinkErrorKind::Denied;
        let kind = if is_denied { io::ErrorKind::PermissionDenied } else { io::ErrorKind::Other };
        Self::new(kind, error.message)
    }
}

impl SshOptions {
    /// The SSH options among the valid `options` of a provider.
    pub fn of(options: &ProviderOptions) -> Self {
        Self::read(&mut OptionReader::new(options))
    }
}

impl Target {
    /// The names and addresses among the valid `options` of an `ssh` provider.
    pub fn listed(options: &ProviderOptions) -> impl Iterator<Item = (String, Self)> {
        let entries = options.get("hosts").and_then(Value::as_array);
        entries.into_iter().flatten().filter_map(|entry| {
            let target: Self = entry.get("address").unwrap_or(entry).as_str()?.parse().ok()?;
            let name = entry.get("name").and_then(Value::as_str).unwrap_or(target.host());
            Some((name.to_owned(), target))
        })
    }
}

impl Link {
    /// Uploads the binary unless the host has it. Returns its path, and Levelhead's directory.
    pub async fn install_program(&self) -> io::Result<(String, String)> {
        Ok((self.ensure_binary().await?, self.root().await?))
    }

    /// The absolute path of Levelhead's directory on the host.
    pub async fn directory(&self) -> io::Result<String> {
        Ok(self.root().await?)
    }

    /// Runs a shell script of one line, which must succeed, and returns its output. A refused login
    /// has the kind `PermissionDenied`.
    pub async fn script(&self, script: &str, arguments: &[&str]) -> io::Result<String> {
        let argv = [&["sh", "-c", script, "sh"], arguments].concat();
        let output = self.run(&argv, Stdio::null()).await?;
        if !output.status.success() {
            return Err(io::Error::other(format!("on {}: {}", self.target(), complaint(&output))));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// The content of a file on the host. A relative `path` starts in the login's home.
    #[doc(hidden)]
    pub async fn read_file(&self, path: &std::path::Path) -> io::Result<Vec<u8>> {
        // A login's own scripts may print something first.
        const START: &[u8] = b"\nlevelhead-file\n";
        let script = "cd; echo; echo levelhead-file; cat \"$1\"";
        let argv = ["sh", "-c", script, "sh", &path.to_string_lossy()];
        let mut output = self.run(&argv, Stdio::null()).await?;

        match output.stdout.windows(START.len()).position(|window| window == START) {
            Some(at) if output.status.success() => Ok(output.stdout.split_off(at + START.len())),
            _ => Err(io::Error::other(format!("on {}: {}", self.target(), complaint(&output)))),
        }
    }

    /// False if the host answers, but refuses the login or is not known by its key.
    #[doc(hidden)]
    pub async fn try_login(&self) -> io::Result<bool> {
        match self.connect(&self.0.commands).await {
            Ok(()) => Ok(true),
            Err(error) if matches!(error.kind, LinkErrorKind::HostKey | LinkErrorKind::Denied) => {
                Ok(false)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// The command that runs `argv` on the host with the streams of this process.
    pub async fn attach(&self, argv: &[&str], with_terminal: bool) -> io::Result<Command> {
        self.connect(&self.0.commands).await?;
        if let Some(carrier) = self.carrier(argv, with_terminal) {
            return Ok(carrier);
        }
        let (login, mut ssh) = (self.login_command(&self.0.commands, "no"), Command::new("ssh"));
        // The first argument turns the terminal off.
        ssh.args(if with_terminal {
            ["-t", "-oLogLevel=QUIET"]
        } else {
            ["-T", "-oLogLevel=ERROR"]
        });
        ssh.args(["-e", "none"]).args(login.as_std().get_args().skip(1));
        ssh.arg(command_line(argv)).current_dir(&self.0.dir);
        Ok(ssh)
    }

    /// Logs in, which verifies the host's key, and describes how that was done.
    pub async fn route(&self) -> io::Result<Route> {
        self.connect(&self.0.commands).await?;
        let (target, settings) = (self.target().clone(), self.settings().await);
        let get = |name: &str| {
            settings.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))
        };
        let (host, port) = (get("hostname").unwrap_or(target.host()), get("port").unwrap_or("22"));
        let names = match get("hostkeyalias") {
            Some(alias) => vec![alias.to_owned()],
            None if port == "22" => vec![host.to_owned()],
            None => vec![format!("[{host}]:{port}"), host.to_owned()],
        };
        let mut files = Vec::new();
        for list in ["userknownhostsfile", "globalknownhostsfile"].map(get).into_iter().flatten() {
            // A list is separated by spaces, which a path may also contain.
            files.extend(list.split(' ').chain([list]).map(|file| resolve(file, &self.0.dir)));
        }
        files.retain(|file| file.is_file());
        files.dedup();
        let mut host_keys = Vec::new();
        for file in &files {
            for name in &names {
                host_keys.extend(known_keys(name, file).await?);
            }
        }
        host_keys.sort();
        host_keys.dedup();
        if host_keys.is_empty() {
            return Err(io::Error::other(format!(
                "no known_hosts file has the key of {target}; add it, or set `known_hosts`"
            )));
        }
        let kept = ["hostname", "hostkeyalias"].into_iter().chain(target.left_to_config());
        let line = |name| {
            let value = get(name)?;
            let value =
                if name == "hostname" { value.replace('%', "%%") } else { value.to_owned() };
            Some(format!("{name} \"{value}\""))
        };
        Ok(Route { settings: kept.filter_map(line).collect(), target, host_keys })
    }
}

async fn known_keys(name: &str, file: &Path) -> io::Result<Vec<String>> {
    let mut search = tokio::process::Command::new("ssh-keygen");
    let found = search.args(["-F", name, "-f"]).arg(file).stdin(Stdio::null()).output().await;
    let Output { stdout, .. } =
        found.map_err(|error| io::Error::other(format!("cannot run ssh-keygen: {error}")))?;
    let lines = String::from_utf8_lossy(&stdout);
    Ok(lines.lines().filter_map(|line| for_name(line, name)).collect())
}

/// A line of `known_hosts` for just `name`. It is then the same for everyone who knows that key.
fn for_name(line: &str, name: &str) -> Option<String> {
    let mut words = line.split_whitespace().peekable();
    words.peek().filter(|first| !first.starts_with('#'))?;
    let marker = words.next_if(|word| word.starts_with('@')).map(|it| format!("{it} "));
    Some(format!("{}{name} {} {}", marker.unwrap_or_default(), words.nth(1)?, words.next()?))
}

#[cfg(test)]
mod tests {
    use super::for_name;

    #[test]
    fn a_known_key_keeps_its_marker_and_loses_its_other_names() {
        for (line, expected) in [
            ("# Host box found: line 1", None),
            ("|1|c2FsdA==|aGFzaA== ssh-ed25519 AAAA me@home", Some("box ssh-ed25519 AAAA")),
            ("@revoked a,b* ssh-rsa BBBB", Some("@revoked box ssh-rsa BBBB")),
        ] {
            assert_eq!(for_name(line, "box").as_deref(), expected);
        }
    }
}
