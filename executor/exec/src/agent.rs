//! Wraps a node's command in the agent.

use std::collections::BTreeMap;

use executor_agent_api::protocol::TOKEN_VAR;
use executor_secret::Secret;
use reconciler_model::desired::NodeSpec;

use super::request::SecretVars;

/// Rewrites `spec` to run its command under the agent at the path `agent`. `agent_env` goes into
/// the environment, except for the join token, which goes into `secrets`.
pub(super) fn wrap_in_agent(
    agent: &str,
    agent_env: BTreeMap<&'static str, String>,
    mut spec: NodeSpec,
    secrets: &mut SecretVars,
) -> NodeSpec {
    for (name, value) in agent_env
        .into_iter()
        .chain(executor_agent_api::workload_env::settings_env(&spec, &[].into()))
    {
        if name == TOKEN_VAR {
            secrets.0.insert(name.to_owned(), Secret::new(value));
        } else {
            spec.boot.env.insert(name.to_owned(), value);
        }
    }
    let words = [agent, "agent", "--"].map(str::to_owned);
    let command = std::mem::take(&mut spec.boot.command);
    spec.boot.command = words.into_iter().chain(command).collect();
    spec
}
