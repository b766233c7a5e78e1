//! Renders a run's unit, and recognises a unit that is still as it was written.

use std::{env, fs, io, path::Path};

use driver_config::absolute_path;
use reconciler_core::id::RevisionDigest;
use tui_session::{
    args::values::ListenFlags,
    context::Context,
    output::exit::{Exit, Failure},
};

use super::{launchctl, manager::Manager, plist};

/// The first line, which ends with the digest of all other lines.
const MARK: &str = "# Written by `levelhead systemd install`. Checksum: ";
/// The variables that the unit gets from the installing shell. They hold no credentials.
const PASSED: [&str; 9] = [
    "PATH",
    "LANG",
    "DOCKER_HOST",
    "DOCKER_CONTEXT",
    "DOCKER_CONFIG",
    "DOCKER_CERT_PATH",
    "DOCKER_TLS_VERIFY",
    "KUBECONFIG",
    "CUDA_VISIBLE_DEVICES",
];
/// Containers can be stopped in order only while their engine runs. Units that do not exist are ignored.
const ORDER_AND_RETRIES: &str = "\
After=docker.service snap.docker.dockerd.service podman.service podman.socket
# Never stop retrying.
StartLimitIntervalSec=0
";
const SUPERVISION: &str = "\
TimeoutStartSec=120
WatchdogSec=60
Restart=on-failure
RestartSec=5
# 143 is SIGTERM.
SuccessExitStatus=143
# Nodes and proxies outlive their driver, so only the driver gets the stop signal.
KillMode=process
# At a shutdown the driver stops the nodes, and extends this for as long as they need.
TimeoutStopSec=30
# When the kernel kills a node for lack of memory, the driver must stay to replace it.
OOMPolicy=continue
";

/// The state of a unit file.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Found {
    Missing,
    /// As it was written for this run, with its text.
    Ours(String),
    Edited,
    /// Written by someone else or for another state directory, or masked.
    Foreign,
}

/// Reads the unit at `path`, which should belong to the run in `state`.
pub(super) fn inspect(path: &Path, state: &Path) -> Found {
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Found::Missing,
        Ok(found) if found.is_file() => {}
        Ok(_) | Err(_) => return Found::Foreign,
    }
    let text = fs::read_to_string(path).unwrap_or_default();
    let (mark, owner) = header(path, state);
    match text.strip_prefix(mark).and_then(|rest| rest.split_once('\n')) {
        Some((sum, body)) if sum != checksum(body) => Found::Edited,
        Some((_, body)) if body.starts_with(&owner) => Found::Ours(text),
        None if text.contains(mark) => Found::Edited,
        Some(_) | None => Found::Foreign,
    }
}

/// True if the `text` of a managed unit lacks settings that this version writes.
pub(super) fn is_outdated(text: &str) -> bool {
    // tidy: reads a unit file
    if text.starts_with(plist::PREAMBLE) {
        return !text.contains(plist::SUPERVISION);
    }
    !text.contains(ORDER_AND_RETRIES) || !text.contains(SUPERVISION)
}

fn checksum(body: &str) -> String {
    RevisionDigest::of(body.as_bytes()).to_string()
}

/// The text before the checksum of the unit at `path`, and the line after it.
fn header(path: &Path, state: &Path) -> (&'static str, String) {
    if plist::is_plist(path) {
        return (plist::PREAMBLE, plist::owner_line(state));
    }
    (MARK, format!("# For the run in {}.\n", state.display()))
}

/// The text for the unit at `path` that runs `binary` as the driver of the run.
pub(super) async fn render(
    context: &Context,
    path: &Path,
    binary: &Path,
    listening: &ListenFlags,
) -> Result<String, Failure> {
    let words = command(context, binary, listening)?;
    let manager = Manager::of(path);
    let settings = if let Manager::Launchd(agent) = &manager {
        let stderr = text(&launchctl::stderr_path(context))?;
        plist::render(&agent.label, agent.session().await?, &words, &variables(), &stderr)
    } else if text(binary)?.contains(['"', '\'', '\\', '$']) {
        return Err(unsupported(binary));
    } else {
        systemd_settings(context, &words, manager.is_system())?
    };
    let (mark, owner) = header(path, context.paths.dir());
    let body = owner + &settings;
    Ok(format!("{mark}{}\n{body}", checksum(&body)))
}

fn command(
    context: &Context,
    binary: &Path,
    listening: &ListenFlags,
) -> Result<Vec<String>, Failure> {
    let mut words = vec![text(binary)?, "driver".to_owned(), text(&absolute_path(&context.file))?];
    words.extend(["--state-dir".to_owned(), text(context.paths.dir())?]);
    words.extend(listening.listen.map(|address| format!("--listen={address}")));
    let ListenFlags { tls_cert, tls_key, client_ca, .. } = listening;
    for (flag, file) in [("tls-cert", tls_cert), ("tls-key", tls_key), ("client-ca", client_ca)] {
        if let Some(file) = file {
            words.push(format!("--{flag}={}", text(&absolute_path(file))?));
        }
    }
    Ok(words)
}

fn variables() -> Vec<(&'static str, String)> {
    let set = PASSED.into_iter().filter_map(|name| Some((name, env::var(name).ok()?)));
    set.filter(|(_, value)| !value.contains(char::is_control)).collect()
}

fn systemd_settings(
    context: &Context,
    words: &[String],
    is_system: bool,
) -> Result<String, Failure> {
    let file = absolute_path(&context.file);
    let words: Vec<String> = words.iter().map(|word| quote(&word.replace('$', "$$"))).collect();
    let line = |(name, value)| format!("Environment={}\n", quote(&format!("{name}={value}")));
    let environment: String = variables().into_iter().map(line).collect();
    // `User=` makes systemd set HOME.
    let (after, user, target) = if is_system {
        let after = "Wants=network-online.target\nAfter=network-online.target\n";
        (after, "User=root\n", "multi-user.target")
    } else {
        ("", "", "default.target")
    };
    Ok(format!(
        "# Add your own settings with `systemctl edit`. Levelhead does not manage an edited unit.\n\
         [Unit]\nDescription=Levelhead run {run}\n{after}\
         {ORDER_AND_RETRIES}\n\
         [Service]\nType=notify\nNotifyAccess=main\n{user}WorkingDirectory=-{dir}/\n\
         ExecStart={command}\n{environment}{SUPERVISION}\n[Install]\nWantedBy={target}\n",
        run = context.loaded.shape.run,
        dir = text(file.parent().unwrap_or(&file))?.replace('%', "%%"),
        command = words.join(" "),
    ))
}

fn text(path: &Path) -> Result<String, Failure> {
    let text = path.to_str().filter(|text| !text.contains(char::is_control));
    text.map(str::to_owned).ok_or_else(|| unsupported(path))
}

fn unsupported(path: &Path) -> Failure {
    Failure::new(Exit::Invalid, format!("a unit cannot use the path {}", path.display()))
        .hint("use a path without quotes, backslashes, dollar signs or control characters")
}

fn quote(word: &str) -> String {
    format!("\"{}\"", word.replace('\\', "\\\\").replace('"', "\\\"").replace('%', "%%"))
}

#[cfg(test)]
mod tests {
    use super::{ORDER_AND_RETRIES, SUPERVISION, is_outdated};

    #[test]
    fn unit_with_a_start_limit_is_outdated() {
        let unit = |limit: &str| format!("[Unit]\n{limit}\n[Service]\n{SUPERVISION}");
        assert!(is_outdated(&unit("StartLimitIntervalSec=600\nStartLimitBurst=5\n")));
        assert!(!is_outdated(&unit(ORDER_AND_RETRIES)));
    }
}
