//! Reads the trace of an operation from the journal.

use checkpoint::{
    local::paths::StatePaths,
    read_journal,
    store::{OpenError, ReadStore},
};
use driver_protocol::{Refusal, RefusalKind, TraceView, refusal::refuse, released};
use reconciler_core::{
    id::{LogicalNodeId, OperationId},
    time::Timestamp,
};

/// Reads one operation with its steps. `which` is the operation's number, or a group or one of its
/// nodes for the group's latest operation. Without it, the run's latest operation is read. An open
/// one lasts until `now`.
///
/// # Errors
/// Fails if the journal has no such operation, or cannot be read.
pub fn read_trace(
    paths: &StatePaths,
    which: Option<&str>,
    now: Timestamp,
) -> Result<TraceView, released::Refusal> {
    let found = read_journal(paths.dir()).and_then(|reader| find(&*reader, which));
    let mut trace = match found {
        Err(OpenError::Missing { .. }) => Err(nothing_yet()),
        Err(error) => Err(refuse(RefusalKind::Journal, error.to_string())),
        Ok(found) => found,
    }?;
    trace.duration_ms = trace.closed_at.unwrap_or(now).since(trace.opened_at).get();
    Ok(trace)
}

fn find(
    reader: &dyn ReadStore,
    which: Option<&str>,
) -> Result<Result<TraceView, Refusal>, OpenError> {
    let all = reader.operations(u32::MAX)?;
    let (Some(newest), Some(oldest), Some(shape)) = (all.first(), all.last(), reader.shape()?)
    else {
        return Ok(Err(nothing_yet()));
    };
    let id = match which.map(|which| (which, which.parse())) {
        None => Some(newest.id),
        Some((_, Ok(number))) => Some(OperationId::new(number)),
        Some((name, Err(_))) => {
            let latest =
                |group: &str| all.iter().find(|it| it.group.as_str() == group).map(|it| it.id);
            latest(name).or_else(|| latest(name.parse::<LogicalNodeId>().ok()?.group.as_str()))
        }
    };
    let Some(operation) = id.map(|id| reader.operation(id)).transpose()?.flatten() else {
        let wanted = match id {
            Some(id) => id.to_string(),
            None => format!(
                "of `{}`, which is unknown or has only pruned ones",
                which.unwrap_or_default()
            ),
        };
        let text = format!(
            "the journal has no operation {wanted}; its oldest is {} and its newest is {}",
            oldest.id, newest.id
        );
        let hint = Some(format!("levelhead trace {}", newest.id));
        return Ok(Err(Refusal { hint, ..refuse(RefusalKind::Invalid, text) }));
    };
    let mut trace = TraceView::of(shape.shape.uuid, &operation);
    // Steps are numbered across operations, and those of closed ones are pruned oldest first.
    if let Some(first) = trace.steps.first().filter(|_| trace.closed_at.is_some()) {
        let before = first.step.get().saturating_sub(1);
        trace.complete &=
            before == 0 || reader.steps(u32::MAX)?.iter().any(|it| it.step.get() == before);
    }
    Ok(Ok(trace))
}

fn nothing_yet() -> Refusal {
    let hint = Some("levelhead up".to_owned());
    Refusal { hint, ..refuse(RefusalKind::Invalid, "the run has no operations yet") }
}
