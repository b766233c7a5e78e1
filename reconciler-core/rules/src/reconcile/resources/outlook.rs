//! Explains why a resource is not steady, and who must act.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};

use super::demand::{declared, is_on_lost_host, resource_demand, resource_steps};
use crate::{
    desired::ClusterShape,
    id::{ResourceId, ResourceName},
    observed::ClusterState,
    reconcile::explain::cluster::WaitsFor,
    resource::{ResourceRecord, ResourceState, ResourceStep},
    time::Timestamp,
};

/// A resource that keeps a run from converging.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OutstandingResource {
    /// The resource.
    pub id: ResourceId,
    /// The reason, in one line.
    pub why: String,
    /// The party that must act.
    pub waits_for: WaitsFor,
    /// The command that resolves it, if there is one.
    pub way_out: Option<String>,
}

/// Lists the resources that are not steady. It complements [`outlook`](crate::reconcile::outlook),
/// which lists nodes.
pub fn resource_outlook(
    observed: &ClusterState,
    desired: &ClusterShape,
    now: Timestamp,
) -> Vec<OutstandingResource> {
    let row = |(id, step): (ResourceId, ResourceStep)| {
        let is_declared = declared(desired, &id).is_some();
        if let Some(open) = desired.move_of(&id) {
            let why = format!("moving from host {} to {}", open.from, open.to);
            return OutstandingResource { id, why, waits_for: WaitsFor::Itself, way_out: None };
        }
        let (why, waits_for, way_out) = match observed.resource(&id) {
            Some(record)
                if step == ResourceStep::NeedsOperator && is_on_lost_host(desired, record) =>
            {
                let why = format!(
                    "it is lost with its host; restore it on another one with `levelhead volume restore {} \
                     --latest --host HOST`, or with a backup's path in place of --latest",
                    id.name
                );
                (why, WaitsFor::Person, Some("levelhead host list".into()))
            }
            Some(record) => explain(record, &step, (is_declared, desired.origin().down), || {
                resource_demand(observed, desired, &id).in_use
            }),
            None => ("creating".into(), WaitsFor::Itself, None),
        };
        OutstandingResource { id, why, waits_for, way_out }
    };
    let mut rows = busy_volumes(observed);
    for (id, step) in resource_steps(observed, desired, now) {
        if rows.iter().all(|busy| busy.id != id) {
            rows.push(row((id, step)));
        }
    }
    rows
}

/// The volumes that are being restored, and those whose move waits for its nodes.
pub(crate) fn busy_volumes(observed: &ClusterState) -> Vec<OutstandingResource> {
    let record = observed.run_record();
    let mut rows: Vec<_> = record.restoring().map(|name| busy(name, "being restored")).collect();
    if let Some(arrival) = &record.arrival {
        let why = format!("waiting for its nodes on host {}", arrival.moved.to);
        rows.extend(arrival.moved.volumes.iter().map(|name| busy(name, &why)));
    }
    rows
}

fn busy(volume: &ResourceName, why: &str) -> OutstandingResource {
    let id = ResourceId::volume(volume.clone());
    OutstandingResource { id, why: why.into(), waits_for: WaitsFor::Itself, way_out: None }
}

fn explain(
    record: &ResourceRecord,
    step: &ResourceStep,
    (is_declared, is_down): (bool, bool),
    in_use: impl FnOnce() -> bool,
) -> (String, WaitsFor, Option<String>) {
    let person = |why: &str, way_out| (why.to_string(), WaitsFor::Person, way_out);
    let again = if is_down { "levelhead down" } else { "levelhead up" };
    let doing = match step {
        ResourceStep::NeedsOperator if record.state == ResourceState::Lost => {
            let name = &record.id.name;
            // A volume cannot be deleted while a node uses it.
            let first = if in_use() { "`levelhead down` and " } else { "" };
            let why = format!(
                "its data is gone; restore it with `levelhead volume restore {name} BACKUP --stop`, \
                 or start empty with {first}`levelhead volume delete {name}`"
            );
            return person(&why, Some("levelhead volume list".into()));
        }
        ResourceStep::NeedsOperator => {
            let why = "its new settings need another place for its data; undo the change of \
                       `provider`, `host`, `name`, `external` or `access`";
            return person(why, Some(again.into()));
        }
        ResourceStep::WaitForNodes if is_declared && record.deletion.is_none() => {
            let why = "its new settings apply only when no node uses it; take the run down and \
                       bring it up again, or undo the change";
            return person(why, Some("levelhead down".into()));
        }
        ResourceStep::WaitForNodes => {
            return ("waiting until no node needs it".into(), WaitsFor::Others, None);
        }
        ResourceStep::Act(action, _) => record.doing(*action),
        ResourceStep::Steady | ResourceStep::Forget => {
            return ("removed".into(), WaitsFor::Itself, None);
        }
        ResourceStep::Wait(_) | ResourceStep::Inspect | _ => match &record.pending {
            Some(intent) if intent.unknown => "inspecting",
            Some(intent) => record.doing(intent.action),
            None => "waiting to retry",
        },
    };
    match &record.failure {
        Some(failure) if failure.is_persistent() => {
            person(failure.message.as_str(), Some(again.into()))
        }
        Some(failure) => {
            let why = format!("retrying after try {}: {}", failure.tries, failure.message);
            (why, WaitsFor::Itself, None)
        }
        None => (doing.into(), WaitsFor::Itself, None),
    }
}
