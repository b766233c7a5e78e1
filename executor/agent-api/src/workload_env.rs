//! Environment variables that pass a node's stop and stdin settings and its volumes to its agent.

use std::collections::BTreeMap;

use reconciler_model::desired::NodeSpec;

pub const STOP_SIGNAL_VAR: &str = "LEVELHEAD_AGENT_STOP_SIGNAL";
pub const STOP_TARGET_VAR: &str = "LEVELHEAD_AGENT_STOP_TARGET";
pub const STDIN_VAR: &str = "LEVELHEAD_AGENT_STDIN";
/// The path of each volume by name, as JSON.
pub const VOLUMES_VAR: &str = "LEVELHEAD_AGENT_VOLUMES";
/// The workload does not inherit these.
pub const VARS: [&str; 4] = [STOP_SIGNAL_VAR, STOP_TARGET_VAR, STDIN_VAR, VOLUMES_VAR];

/// The variables for the agent of a node with `spec`.
pub fn settings_env(
    spec: &NodeSpec,
    volumes: &BTreeMap<String, String>,
) -> impl Iterator<Item = (&'static str, String)> + use<> {
    let settings = spec.settings();
    let values = [
        settings.stop_signal.map(|signal| signal.to_string()),
        settings.stop_target.map(|target| target.as_str().to_owned()),
        settings.open_stdin.then(|| "open".to_owned()),
        serde_json::to_string(volumes).ok().filter(|_| !volumes.is_empty()),
    ];
    VARS.into_iter().zip(values).filter_map(|(name, value)| Some((name, value?)))
}
