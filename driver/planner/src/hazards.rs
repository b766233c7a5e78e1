//! Refuses a deploy whose harm shows in the shapes alone.

use driver_protocol::{Edit, Refusal};
use reconciler_core::{desired::ClusterShape, release};

/// Checks the change from `live` to `target`. Only a file is checked, so nothing here can keep a user
/// from a rollback or a repair.
pub(crate) fn check(edit: &Edit, shapes: [&ClusterShape; 2]) -> Result<(), Refusal> {
    let Edit::File { shape: file, .. } = edit else { return Ok(()) };
    check_findings(shapes, file)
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
    Err(Refusal::hazard(first.hazard, &first.message, advice, "edit the file, and repeat this"))
}
