//! Refuses a deploy for the harm that shows in its file, or in the volumes that it drops.

use std::collections::BTreeSet;

use driver_protocol::{Edit, Refusal};
use reconciler_core::{
    desired::ClusterShape,
    hazard::Hazard,
    id::ResourceName,
    observed::ClusterState,
    release::{self, EmptyData},
};

const EDIT_THE_FILE: &str = "edit the file, and run `levelhead up`";

/// Checks the change from `live` to `target`. Only a file is checked, so nothing here can keep a user
/// from a rollback or a repair. `dev` is not checked either.
///
/// Returns the volumes that the change drops. [`check_data`] decides once they have been looked at.
pub(crate) fn check(
    edit: &Edit,
    observed: &ClusterState,
    shapes: [&ClusterShape; 2],
) -> Result<BTreeSet<ResourceName>, Refusal> {
    let mut dropped = BTreeSet::new();
    let Edit::File { shape: file, .. } = edit else { return Ok(dropped) };
    if file.origin().started_by_dev.is_some() {
        return Ok(dropped);
    }

    check_findings(shapes, file)?;
    if !edit.allows(Hazard::EmptyData) {
        dropped = release::dropped_volumes(observed, shapes);
        check_data(observed, shapes, &dropped)?;
    }
    if !edit.allows(Hazard::EmptySecret)
        && let Some((group, name)) = release::emptied_secret(shapes)
    {
        let message = format!("the secret {name} of `{group}` would become empty");
        let next_step = "give it a value in your env file or shell, and run `levelhead up`";
        return Err(Refusal::hazard(Hazard::EmptySecret, message, Vec::new(), next_step));
    }
    Ok(dropped)
}

/// Refuses a change after which a service lacks its data. The volumes `without_data` have none.
pub(crate) fn check_data(
    observed: &ClusterState,
    shapes: [&ClusterShape; 2],
    without_data: &BTreeSet<ResourceName>,
) -> Result<(), Refusal> {
    match release::empty_data(observed, shapes, without_data) {
        Some(empty) => Err(empty_data_refusal(&empty)),
        None => Ok(()),
    }
}

/// Names the first finding, and lists the others of its kind.
fn check_findings(shapes: [&ClusterShape; 2], file: &ClusterShape) -> Result<(), Refusal> {
    let mut findings = release::harmful_findings(shapes, file);
    let Some(first) = findings.next() else { return Ok(()) };

    let mut advice = vec![first.repair.clone()];
    for other in findings.filter(|other| other.hazard == first.hazard) {
        let line = format!("{}; {}", other.message, other.repair);
        if other.message != first.message && !advice.contains(&line) {
            advice.push(line);
        }
    }
    Err(Refusal::hazard(first.hazard, &first.message, advice, EDIT_THE_FILE))
}

fn empty_data_refusal(empty: &EmptyData) -> Refusal {
    let (message, advice) = match empty {
        EmptyData::OtherVolume { group, old, new } => (
            format!("`{group}` would get the empty volume `{new}` in place of `{old}`"),
            format!(
                "to keep its data, write `{old}` in place of `{new}`, in [volume.{new}] and in [group.{group}]"
            ),
        ),
        EmptyData::NoVolume { group, old, path } => (
            format!("`{group}` would get an empty {path} in place of the volume `{old}`"),
            format!(
                "to keep its data, keep [volume.{old}] and its entry in `boot.volumes` of [group.{group}]"
            ),
        ),
        EmptyData::OtherFolder { group, old, path } => (
            format!("`{group}` would no longer find the files of {old} in {path}"),
            format!(
                "to keep its data, keep {old} in `boot.mounts` of [group.{group}]; or stop `{group}`, copy the files, and allow this"
            ),
        ),
        EmptyData::NoSlotData { group } => (
            format!("`{group}` would start without the data of its slots"),
            format!("to keep that data, go on using {{data}} in [group.{group}]"),
        ),
        EmptyData::OtherSlots { group, old } => (
            format!(
                "`{group}` would start empty, because the data belongs to the slots of `{old}`"
            ),
            format!("to keep that data, write [group.{old}] in place of [group.{group}]"),
        ),
        EmptyData::OtherMachines { group } => (
            format!("the data of `{group}` would be destroyed with its rented machines"),
            "save it first with `levelhead cp`, or keep it outside {data}, as in a database elsewhere"
                .to_owned(),
        ),
    };
    Refusal::hazard(Hazard::EmptyData, message, vec![advice], EDIT_THE_FILE)
}
