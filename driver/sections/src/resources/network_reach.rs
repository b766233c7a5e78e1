//! Finds what needs a published port in a group whose networks are all internal. The engine
//! publishes no port of such a container.

use driver_syntax::{diagnostics::diagnostic::Report, parse::reader::Section};
use reconciler_core::desired::{JoinMode, ProbeCheck};

use crate::{container::values::report, parsed_group::ParsedGroup};

pub(super) fn check(root: &Section<'_>, parsed: &ParsedGroup<'_>, out: &mut Report) {
    let Some(networks) = parsed.table(&["boot"]).raw("networks").or(root.raw("network")) else {
        return;
    };
    let group = &parsed.group;
    let mut refuse = |user: &str, otherwise: &str| {
        let message = format!(
            "{user} cannot reach group `{}`, because a container that is only on internal \
             networks has no published ports",
            group.group
        );
        let hint = format!("also join a network that is not internal, or {otherwise}");
        report(networks.span(), &message, &hint, out);
    };
    // An agent probes from inside, and a probe by number uses the container's own address.
    for (kind, probe) in group.policy.probes.declared() {
        if let ProbeCheck::Http { port, .. } | ProbeCheck::Tcp { port } = &probe.check
            && port.parse::<u16>().is_err()
            && group.spec.join != JoinMode::Agent
        {
            refuse(&format!("the {} probe", kind.as_str()), "give the probe a port number");
        }
    }
    for (name, table) in root.sub_free("service", "", &mut Report::default()).entries() {
        let target = table.get_ref().get("group").and_then(|value| value.get_ref().as_str());
        if target.unwrap_or(name.value) == group.group.as_str() {
            let otherwise = "remove the service and use the group's name as a host name";
            refuse(&format!("service `{}`", name.value), otherwise);
        }
    }
}
