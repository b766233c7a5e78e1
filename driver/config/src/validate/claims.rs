//! Refuses a shape in which two nodes, or a node and a service, need the same fixed port or
//! single-writer volume. Config files and live edits use the same checks.

use std::collections::BTreeMap;

use executor_plugin::OptionProblem;
use reconciler_core::{
    desired::{Claim, ClusterShape, RunNodeGroupSpec},
    id::GroupId,
};

use super::provider_support::ProviderSupport;

/// The groups of `shape` whose claims cannot be met, each with the reason.
pub fn conflicts<'s>(
    shape: &'s ClusterShape,
    providers: &ProviderSupport,
) -> Vec<(&'s RunNodeGroupSpec, OptionProblem)> {
    let mut holders: BTreeMap<String, Vec<(&GroupId, &str, Claim)>> = BTreeMap::new();
    let mut found = Vec::new();
    // A one-off node only borrows a volume, and the reconciler makes its owner wait.
    for group in shape.groups().filter(|group| group.count > 0 && !group.spec.is_one_off()) {
        let host = providers.remote_host(&group.spec.provider).unwrap_or_default();
        let mut first = None;
        for claim in shape.claims_of(&group.spec) {
            let others = holders.entry(claim.describe()).or_default();
            let other = others.iter().find(|(name, at, theirs)| {
                let same_place = *at == host || !matches!(claim, Claim::Port(_));
                **name != group.group && same_place && claim.clashes_with(theirs, false)
            });
            first = first
                .or_else(|| within_group(group, &claim))
                .or_else(|| other.map(|(name, ..)| shared(&claim, &format!("group `{name}`"))))
                .or_else(|| {
                    with_service(shape, &claim).filter(|_| providers.is_local(&group.spec.provider))
                });
            others.push((&group.group, host, claim));
        }
        found.extend(first.map(|problem| (group.as_ref(), problem)));
    }
    found
}

fn within_group(group: &RunNodeGroupSpec, claim: &Claim) -> Option<OptionProblem> {
    let what = claim.describe();
    if group.count > 1 && claim.clashes_with(claim, false) {
        let hint = if let Claim::Port(port) = claim {
            format!(
                "keep `count` at 1, or make the port \"auto\" and give clients one address: [service.{}] with `listen = {}`",
                group.group,
                port.host_port.unwrap_or_default()
            )
        } else if let Claim::Address(..) = claim {
            "keep `count` at 1, or remove `address` and use the group's name".to_owned()
        } else {
            "keep `count` at 1, or set the volume's `access` to \"per-slot\" or \"shared\""
                .to_owned()
        };
        return Some(problem(claim, format!("{} nodes cannot share {what}", group.count), hint));
    }
    // A migration surges from one provider to another.
    let is_migrated = group.spec.provider_generation().is_some();
    (group.policy.update.surge(group.count) > 0 && !is_migrated).then(|| OptionProblem {
        key: "policy.update".to_owned(),
        message: format!("it cannot surge, because only one node at a time can have {what}"),
        hint: Some("remove `max_surge` and `max_unavailable`".to_owned()),
    })
}

fn with_service(shape: &ClusterShape, claim: &Claim) -> Option<OptionProblem> {
    let Claim::Port(port) = claim else { return None };
    let (name, _) = shape.services().find(|(_, it)| port.clashes_with(&it.port_spec()))?;
    Some(shared(claim, &format!("service `{name}`")))
}

fn shared(claim: &Claim, other: &str) -> OptionProblem {
    let hint = if matches!(claim, Claim::Port(_)) {
        "choose another port, or \"auto\" for a free one"
    } else if let Claim::Address(..) = claim {
        "choose another address"
    } else {
        "mount it read-only in one of them, or set its `access` to \"shared\""
    };
    problem(claim, format!("it cannot share {} with {other}", claim.describe()), hint.to_owned())
}

fn problem(claim: &Claim, message: String, hint: String) -> OptionProblem {
    let key = if matches!(claim, Claim::Port(_)) {
        "boot.ports"
    } else if let Claim::Address(..) = claim {
        "boot.networks"
    } else {
        "boot.volumes"
    };
    OptionProblem { key: key.to_owned(), message, hint: Some(hint) }
}
