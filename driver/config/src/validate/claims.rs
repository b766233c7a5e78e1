//! Refuses a shape in which two nodes, or a node and a service, need the same fixed port or
//! single-writer volume. Config files and live edits use the same checks.

use std::collections::{BTreeMap, BTreeSet};

use executor_plugin::OptionProblem;
use reconciler_core::desired::{Claim, ClusterShape, Location, RunNodeGroupSpec};

use super::provider_support::ProviderSupport;

/// The groups of `shape` whose claims cannot be met, each with the reason.
pub fn conflicts<'s>(
    shape: &'s ClusterShape,
    providers: &ProviderSupport,
) -> Vec<(&'s RunNodeGroupSpec, OptionProblem)> {
    let mut holders: BTreeMap<String, Vec<(&RunNodeGroupSpec, Claim)>> = BTreeMap::new();
    let mut found = Vec::new();
    // A one-off node only borrows a volume, and the reconciler makes its owner wait.
    for group in shape.groups().filter(|group| group.count > 0 && !group.spec.is_one_off()) {
        let mut first = None;
        for claim in shape.claims_of(&group.spec) {
            let others = holders.entry(claim.describe()).or_default();
            let other = others.iter().find(|(other, theirs)| {
                other.group != group.group
                    && claim.clashes_with(theirs, false)
                    && (!matches!(claim, Claim::Port(_))
                        || must_meet(shape, providers, group, other))
            });
            first = first
                .or_else(|| within_group(shape, group, &claim))
                .or_else(|| other.map(|(it, _)| shared(&claim, &format!("group `{}`", it.group))))
                .or_else(|| {
                    with_service(shape, &claim).filter(|_| providers.is_local(&group.spec.provider))
                });
            others.push((group, claim));
        }
        found.extend(first.map(|problem| (group.as_ref(), problem)));
    }
    found
}

/// The declared hosts that the nodes of `group` may be placed on.
fn hosts_of(shape: &ClusterShape, group: &RunNodeGroupSpec) -> BTreeSet<Location> {
    let placement = shape.placement();
    let required = placement.groups.get(&group.group).map(|rules| &rules.require);
    let fits = |at: &Location| {
        required.into_iter().flatten().all(|(key, values)| {
            placement.label(at, key).is_some_and(|found| values.iter().any(|it| it == found))
        })
    };
    let providers = placement.providers_of(&group.group, &group.spec).iter();
    providers
        .flat_map(|it| placement.locations(it))
        .filter(|at| at.site.is_some() && fits(at))
        .collect()
}

/// True if placement cannot keep the nodes of two groups on different hosts.
fn must_meet(
    shape: &ClusterShape,
    providers: &ProviderSupport,
    one: &RunNodeGroupSpec,
    other: &RunNodeGroupSpec,
) -> bool {
    let (ours, theirs) = (hosts_of(shape, one), hosts_of(shape, other));
    if ours.is_empty() || theirs.is_empty() {
        let [here, there] = [one, other].map(|it| providers.remote_host(&it.spec.provider));
        return ours.is_empty() && theirs.is_empty() && here == there;
    }
    // Placement takes a host that two providers list for two hosts.
    let is_listed_twice = ours.iter().any(|a| theirs.iter().any(|b| a.site == b.site && a != b));
    is_listed_twice || ours.union(&theirs).count() < one.count as usize + other.count as usize
}

fn within_group(
    shape: &ClusterShape,
    group: &RunNodeGroupSpec,
    claim: &Claim,
) -> Option<OptionProblem> {
    let what = claim.describe();
    let hosts = if let Claim::Port(_) = claim { hosts_of(shape, group).len() } else { 0 };
    if hosts > 1 && group.count as usize > hosts {
        let message = format!("{} nodes on {hosts} hosts cannot each have {what}", group.count);
        let hint = format!("keep `count` at {hosts}, add hosts, or make the port \"auto\"");
        return Some(problem(claim, message, hint));
    }
    if hosts <= 1 && group.count > 1 && claim.clashes_with(claim, false) {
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
