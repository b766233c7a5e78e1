//! Tells whether launchd manages this machine's services, and whether it started this process.

use std::env;

/// The variable that a launch agent's property list sets for its driver.
pub const AGENT_VARIABLE: &str = "LEVELHEAD_LAUNCH_AGENT";

/// True if this process is the driver of a launch agent.
pub fn is_agent() -> bool {
    env::var_os(AGENT_VARIABLE).is_some()
}

/// True if `launchctl` is on the `PATH`.
pub fn is_present() -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path).any(|dir| dir.join("launchctl").is_file())
}

/// The name under which to suggest `levelhead systemd` on this machine. Both work everywhere.
pub fn service_verb() -> &'static str {
    if is_present() { "launchd" } else { "systemd" }
}
