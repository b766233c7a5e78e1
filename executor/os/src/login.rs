//! Takes a process out of its SSH login's scope, and gives systemd a command that stops its nodes.
//!
//! At a shutdown, systemd sends SIGTERM and SIGHUP to every process of a login at once. A scope of our own is
//! ordered so that it ends only after that command. Both units are transient, so nothing is installed.

use std::{
    env, fs, io,
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

/// systemd moves the process a moment after its answer.
const MOVE_MAX: Duration = Duration::from_secs(5);

/// The flag of the service manager that outlasts this login.
fn manager() -> Option<&'static str> {
    if !Path::new("/run/systemd/system").is_dir() {
        None
    } else if rustix::process::geteuid().is_root() {
        Some("--system")
    } else {
        Path::new("/var/lib/systemd/linger")
            .join(env::var_os("USER")?)
            .is_file()
            .then_some("--user")
    }
}

fn succeed(command: &mut Command) -> io::Result<()> {
    let output = command.stdin(Stdio::null()).output()?;
    if output.status.success() {
        return Ok(());
    }
    Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim().to_owned()))
}

/// Moves this process and its later children to a scope of `run`. Returns false if no manager would keep it.
#[expect(clippy::disallowed_methods, reason = "it blocks")]
pub fn leave(run: &str) -> io::Result<bool> {
    let Some(manager) = manager() else { return Ok(false) };
    let pid = std::process::id().to_string();
    let scope = format!("levelhead-nodes-{run}-{pid}.scope");
    let is_moved = || fs::read_to_string("/proc/self/cgroup").is_ok_and(|own| own.contains(&scope));
    if is_moved() {
        return Ok(true);
    }
    succeed(
        Command::new("busctl")
            .args([
                manager,
                "--timeout=10",
                "call",
                "org.freedesktop.systemd1",
                "/org/freedesktop/systemd1",
            ])
            .args([
                "org.freedesktop.systemd1.Manager",
                "StartTransientUnit",
                "ssa(sv)a(sa(sv))",
                &scope,
                "fail",
                "5",
            ])
            .args(["PIDs", "au", "1", &pid])
            .args(["Before", "as", "1", &stop_unit(run)])
            // Otherwise a node that runs out of memory would take the others with it.
            .args(["Delegate", "b", "true"])
            .args(["CollectMode", "s", "inactive-or-failed"])
            .args(["TimeoutStopUSec", "t", "5000000", "0"]),
    )?;
    let began = Instant::now();
    while !is_moved() {
        if began.elapsed() > MOVE_MAX {
            return Err(io::ErrorKind::TimedOut.into());
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    Ok(true)
}

fn stop_unit(run: &str) -> String {
    format!("levelhead-stop-{run}.service")
}

/// Has systemd run each `*/orders/stop` below `dir` before it ends the scopes of `run`.
pub fn stop_at_shutdown(run: &str, dir: &Path) -> io::Result<()> {
    let Some(manager) = manager() else { return Ok(()) };
    let unit = stop_unit(run);
    let is_active = || succeed(Command::new("systemctl").args([manager, "is-active", &unit]));
    if is_active().is_ok() {
        return Ok(());
    }
    let started = succeed(
        Command::new("systemd-run")
            .args([
                manager,
                "--quiet",
                "--collect",
                "--remain-after-exit",
                "--service-type=oneshot",
                "--unit",
                &unit,
            ])
            .args([
                "--description",
                "Stop the nodes of a Levelhead run in order",
                "--working-directory",
            ])
            .arg(dir)
            .args(["-p", "ExecStop=-/bin/sh -c 'ls */orders/stop | xargs -r -P 0 -n 1 sh'"])
            .args(["-p", "After=network.target remote-fs.target docker.service containerd.service"])
            // Each stop has the limit of its node's grace.
            .args(["-p", "TimeoutStopSec=infinity", "true"]),
    );
    // Another connection may have been quicker.
    started.or_else(|error| is_active().or(Err(error)))
}
