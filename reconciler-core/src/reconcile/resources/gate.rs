//! Keeps a node from being created or started before its resources are ready.

use alloc::{format, string::ToString};

use super::demand::declared;
use crate::{
    desired::{ClusterShape, NodeSpec},
    id::{ResourceId, RevisionDigest},
    observed::ClusterState,
    reconcile::explain::reason::Rule,
    redact::Redacted,
};

/// Checks the resources of a group's attempts during one pass.
pub(crate) struct ResourceGate {
    /// False if the run has no resources, and in a dry run, which assumes that they become ready.
    applies: bool,
    /// The result for the revision that was checked last.
    last: Option<(RevisionDigest, Option<Rule>)>,
}

impl ResourceGate {
    pub(crate) fn of(observed: &ClusterState, desired: &ClusterShape) -> Self {
        let any = observed.resources().len() > 0 || !desired.resources().is_empty();
        Self { applies: any && !observed.quiet, last: None }
    }

    /// The rule that makes nodes of `revision` wait, if one of their resources is not ready.
    #[inline]
    pub(crate) fn closed(
        &mut self,
        run: (&ClusterState, &ClusterShape),
        (revision, spec): (&RevisionDigest, &NodeSpec),
    ) -> Option<Rule> {
        if self.applies { self.check(run, *revision, spec) } else { None }
    }

    #[inline(never)]
    fn check(
        &mut self,
        (observed, desired): (&ClusterState, &ClusterShape),
        revision: RevisionDigest,
        spec: &NodeSpec,
    ) -> Option<Rule> {
        self.last.take_if(|(known, _)| *known != revision);
        let check = || (revision, awaited(observed, desired, spec));
        self.last.get_or_insert_with(check).1.clone()
    }
}

/// The rule for the first resource of `spec` that is not ready.
fn awaited(observed: &ClusterState, desired: &ClusterShape, spec: &NodeSpec) -> Option<Rule> {
    let id = spec.resources().into_iter().find(|id| !admits(observed, desired, id))?;
    let record = observed.resource(&id);
    let text = if record.is_none() && !desired.resources().contains_key(&id) {
        format!("{id}, which is not declared")
    } else {
        id.to_string()
    };
    Some(Rule::awaiting(Redacted::new(&text)))
}

fn admits(observed: &ClusterState, desired: &ClusterShape, id: &ResourceId) -> bool {
    observed.resource(id).is_some_and(|record| match declared(desired, id) {
        Some(wanted) => record.is_ready(wanted) || record.serves_until_replaced_by(wanted),
        // It is not removed while a slot may need it.
        None => record.is_usable(),
    })
}
