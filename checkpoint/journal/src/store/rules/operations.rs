//! How a commit changes operations, their steps and their leases.
//!
//! Operations are opened and turned first. Then the steps are written, the checkpoints are derived
//! from them, and operations are closed.

use reconciler_model::{
    checkpoint::{
        Direction, OperationCheckpoint, OperationMarks, StepCheckpoint, StepMark, derive_operation,
    },
    effect::{ActionKind, FailureKind, Intent},
    id::{Fence, GroupId, LogicalNodeId, OperationId, PlanHash, StepId},
    ownership::{ControllerId, LeaseLength, OperationLease},
    time::Timestamp,
};

use super::ownership::OwnershipRows;
use crate::{
    model::{
        operation::{OperationRow, OperationStatus, OperationWrite, Outcome},
        step::{StepRow, StepWrite},
    },
    store::{Commit, StoreError},
};

/// The columns of a step that its next result depends on.
pub struct StoredStep {
    pub operation: OperationId,
    pub slot: LogicalNodeId,
    pub direction: Direction,
    /// `None` if it is unreadable, which must not block a newer result.
    pub mark: Option<StepMark>,
}

/// The columns that a result changes, besides those in its [`StepWrite`].
pub struct SettledStep {
    pub operation: OperationId,
    pub checkpoint: StepCheckpoint,
    /// Replaces the stored failure, unless `keeps_failure` is true.
    pub failure: Option<FailureKind>,
    pub keeps_failure: bool,
}

/// The columns that closing an operation changes.
pub struct Ending {
    pub status: OperationStatus,
    /// `None` keeps the stored one, even if it is unreadable.
    pub checkpoint: Option<OperationCheckpoint>,
    pub superseded_by: Option<OperationId>,
    pub at: Timestamp,
}

/// A store's access to its operations, steps and operation leases.
///
/// An insert returns false if the id is in use. The other methods return false or `None` if the
/// operation is not open.
pub trait OperationRows: OwnershipRows {
    fn insert_operation(&mut self, row: OperationRow) -> Result<bool, Self::Fault>;

    fn is_open(&mut self, id: OperationId) -> Result<bool, Self::Fault>;

    fn direction(&mut self, id: OperationId) -> Result<Option<Direction>, Self::Fault>;

    fn marks(&mut self, id: OperationId) -> Result<Option<OperationMarks>, Self::Fault>;

    /// Sets the direction to rollback, with this plan and without a result.
    fn set_rollback(&mut self, id: OperationId, plan: PlanHash) -> Result<bool, Self::Fault>;

    fn set_restored(&mut self, id: OperationId, proven: bool) -> Result<bool, Self::Fault>;

    fn set_checkpoint(
        &mut self,
        id: OperationId,
        checkpoint: OperationCheckpoint,
        at: Timestamp,
    ) -> Result<(), Self::Fault>;

    fn close(&mut self, id: OperationId, ending: Ending) -> Result<bool, Self::Fault>;

    /// Like [`close`](Self::close), even for an unreadable operation.
    fn abort(
        &mut self,
        id: OperationId,
        status: OperationStatus,
        at: Timestamp,
    ) -> Result<bool, Self::Fault>;

    /// The operations of a group that are not closed, including unreadable ones.
    fn unclosed(&mut self, group: &GroupId) -> Result<Vec<OperationId>, Self::Fault>;

    fn insert_step(&mut self, row: StepRow, intent: &Intent) -> Result<bool, Self::Fault>;

    fn stored_step(&mut self, step: StepId) -> Result<Option<StoredStep>, Self::Fault>;

    fn settle_step(&mut self, write: &StepWrite, step: SettledStep) -> Result<(), Self::Fault>;

    /// An operation's readable steps in order, or only those that can determine its checkpoint.
    fn deciding_steps(&self, id: OperationId) -> Vec<(ActionKind, StepCheckpoint)>;

    fn put_lease(&mut self, id: OperationId, lease: OperationLease) -> Result<(), Self::Fault>;

    /// Stores [`OperationLease::renewed`], if there is one.
    fn renew_lease(&mut self, id: OperationId, at: Timestamp) -> Result<(), Self::Fault>;

    fn clear_handoff_target(&mut self, id: OperationId) -> Result<(), Self::Fault>;

    /// Deletes the lease of an operation that has ended.
    fn drop_lease(&mut self, id: OperationId) -> Result<(), Self::Fault>;
}

/// Applies the operations, steps and intents of a commit.
pub(super) fn apply<R: OperationRows>(
    rows: &mut R,
    commit: &Commit,
    controller: &ControllerId,
    fence: Fence,
) -> Result<(), R::Fault> {
    let (at, mut touched) = (commit.at, Vec::new());
    for write in &commit.operations {
        open(rows, write, controller, fence, at)?;
        touched.extend(turn(rows, write)?);
    }
    for write in &commit.steps {
        touched.push(settle(rows, write)?);
    }
    // Consecutive intents usually belong to one operation, whose direction is then read once.
    for intents in commit.intents.chunk_by(|a, b| a.operation == b.operation) {
        touched.extend(intend(rows, intents, fence, at)?);
    }
    touched.sort_unstable();
    touched.dedup();
    touched.into_iter().try_for_each(|id| derive(rows, id, at))?;
    commit.operations.iter().try_for_each(|write| end(rows, write, at))
}

fn open<R: OperationRows>(
    rows: &mut R,
    write: &OperationWrite,
    controller: &ControllerId,
    fence: Fence,
    at: Timestamp,
) -> Result<(), R::Fault> {
    let OperationWrite::Open { id, group, plan, goals, compensation } = write else {
        return Ok(());
    };
    let row = OperationRow {
        id: *id,
        group: group.clone(),
        plan: *plan,
        fence,
        status: OperationStatus::Active,
        checkpoint: Ok(OperationCheckpoint::IntentPersisted),
        superseded_by: None,
        goals: goals.clone(),
        direction: Direction::Forward,
        rollback_plan: None,
        compensation: compensation.clone(),
        restored: None,
        opened_at: at,
        updated_at: at,
        closed_at: None,
    };
    if !rows.insert_operation(row)? {
        return Err(StoreError::OperationUsed(*id).into());
    }
    let lease = OperationLease::begun(controller.clone(), fence, LeaseLength::default(), at);
    rows.put_lease(*id, lease)
}

/// Applies a choice of direction or a rollback result. Returns the operation, whose checkpoint must
/// then be derived again.
fn turn<R: OperationRows>(
    rows: &mut R,
    write: &OperationWrite,
) -> Result<Option<OperationId>, R::Fault> {
    // Choosing a direction fulfils any handoff target.
    let (id, is_open) = match *write {
        OperationWrite::TurnBack { id, plan } => {
            rows.clear_handoff_target(id)?;
            (id, rows.set_rollback(id, plan)?)
        }
        OperationWrite::GoOn { id } => {
            rows.clear_handoff_target(id)?;
            (id, rows.is_open(id)?)
        }
        OperationWrite::Restored { id, proven } => (id, rows.set_restored(id, proven)?),
        OperationWrite::Open { .. }
        | OperationWrite::Abandon { .. }
        | OperationWrite::Break { .. }
        | OperationWrite::Close { .. } => return Ok(None),
    };
    if is_open { Ok(Some(id)) } else { Err(StoreError::OperationNotOpen(id).into()) }
}

/// Stores a step's result, even if its operation has already closed. Returns the operation.
fn settle<R: OperationRows>(rows: &mut R, write: &StepWrite) -> Result<OperationId, R::Fault> {
    let StoredStep { operation, slot, direction, mark } =
        rows.stored_step(write.step)?.ok_or(StoreError::StepUnknown(write.step))?;
    let settled = SettledStep {
        operation,
        checkpoint: StepCheckpoint::new(slot, write.mark.settled(mark, direction)),
        failure: write.failure.filter(|_| !write.succeeded()),
        keeps_failure: write.failure.is_none() && !write.succeeded(),
    };
    rows.settle_step(write, settled).map(|()| operation)
}

/// Writes the pending steps for intents of one operation, and returns it.
fn intend<R: OperationRows>(
    rows: &mut R,
    intents: &[Intent],
    mine: Fence,
    at: Timestamp,
) -> Result<Option<OperationId>, R::Fault> {
    let Some(id) = intents.first().map(|intent| intent.operation) else { return Ok(None) };
    let direction = rows.direction(id)?;
    for intent in intents {
        let (step, found) = (intent.step, intent.fence);
        if found != mine {
            return Err(StoreError::IntentFence { step, found, mine }.into());
        }
        let direction = direction.ok_or(StoreError::OperationNotOpen(id))?;
        if !rows.insert_step(StepRow::pending(intent, direction, at), intent)? {
            return Err(StoreError::StepUsed(step).into());
        }
    }
    Ok(Some(id))
}

/// Derives an open operation's checkpoint from its steps. Every such write renews its lease.
fn derive<R: OperationRows>(rows: &mut R, id: OperationId, at: Timestamp) -> Result<(), R::Fault> {
    let Some(marks) = rows.marks(id)? else { return Ok(()) };
    let checkpoint = derive_operation(rows.deciding_steps(id).into_iter(), marks);
    rows.set_checkpoint(id, checkpoint, at)?;
    rows.renew_lease(id, at)
}

fn end<R: OperationRows>(
    rows: &mut R,
    write: &OperationWrite,
    at: Timestamp,
) -> Result<(), R::Fault> {
    match *write {
        OperationWrite::Close { id, outcome, superseded_by } => {
            let (status, checkpoint) = (OperationStatus::Closed(outcome), outcome.checkpoint());
            if !rows.close(id, Ending { status, checkpoint, superseded_by, at })? {
                return Err(StoreError::OperationNotOpen(id).into());
            }
            rows.drop_lease(id)
        }
        OperationWrite::Abandon { ref group } => {
            rows.unclosed(group)?.into_iter().try_for_each(|id| abort(rows, id, at))
        }
        OperationWrite::Break { id } => abort(rows, id, at),
        OperationWrite::Open { .. }
        | OperationWrite::TurnBack { .. }
        | OperationWrite::Restored { .. }
        | OperationWrite::GoOn { .. } => Ok(()),
    }
}

/// Aborts one operation. Does nothing if it is closed.
fn abort<R: OperationRows>(rows: &mut R, id: OperationId, at: Timestamp) -> Result<(), R::Fault> {
    let was_open = rows.abort(id, OperationStatus::Closed(Outcome::Interrupted), at)?;
    if was_open { rows.drop_lease(id) } else { Ok(()) }
}
