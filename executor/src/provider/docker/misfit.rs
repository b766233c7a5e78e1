//! Groups that can never come up under the options of their provider.

use reconciler_core::desired::{JoinMode, RunNodeGroupSpec};

use super::options::Options;
use crate::seam::OptionProblem;

/// The loopback address of a container is its own.
pub(super) fn agent(
    options: &Options,
    group: &RunNodeGroupSpec,
    loopback: bool,
) -> Option<OptionProblem> {
    let hint = "set `listen` in [agent] to an address that containers reach, such as their bridge's \
                \"172.17.0.1:7443\", or give the provider networks = [\"host\"]";
    (group.spec.join == JoinMode::Agent && loopback && !options.is_on_host()).then(|| {
        OptionProblem {
            key: "join".to_owned(),
            message: "its agents cannot reach a driver on the loopback address".to_owned(),
            hint: Some(hint.to_owned()),
        }
    })
}

/// A port of the machine serves one container at a time.
pub(super) fn fixed_port(options: &Options, group: &RunNodeGroupSpec) -> Option<OptionProblem> {
    let port = group.spec.boot.ports.iter().find_map(|name| options.ports.get(name)?.outside)?;
    let most = group.count.saturating_add(group.policy.update.surge(group.count));
    let hint = "keep to count = 1 without `max_surge`, or name only the inner port in the provider's `ports`";
    (group.count > 0 && most > 1).then(|| OptionProblem {
        key: "count".to_owned(),
        message: format!("{most} nodes at once cannot share the fixed port {port}"),
        hint: Some(hint.to_owned()),
    })
}

/// The fixed ports of a group, each with the address and the engine that it is of.
pub(super) fn claims(options: &Options, group: &RunNodeGroupSpec) -> Vec<String> {
    let engine = options.host.as_ref().map(|host| format!(" at {host}")).unwrap_or_default();
    let ports = group.spec.boot.ports.iter().filter_map(|name| options.ports.get(name)?.outside);
    ports.map(|port| format!("the fixed port {port} of {}{engine}", options.publish)).collect()
}
