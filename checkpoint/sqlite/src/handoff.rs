//! Transfers an open operation with an expired lease, and its ownership rows, to another
//! controller.
//!
//! A handoff is one transaction. It takes the run lock, so no driver can be running, and the
//! operation's lock, so it waits for effects in flight. It also raises the fence, so the previous
//! controller can no longer write. It does not run recovery.

use std::{path::Path, time::Duration};

use checkpoint_journal::{
    model::{event::Subject, owner::OwnerRecord},
    store::OpenError,
};
use reconciler_model::{
    id::{Fence, OperationId},
    ownership::{
        Claimed, ControllerId, HandoffRefusal, HandoffTarget, LeaseLength, OperationLease, hand_off,
    },
    time::Timestamp,
};
use rusqlite::{Connection, TransactionBehavior};
use serde::Serialize;

use super::{
    journal::lock,
    maintenance::swap,
    open::open_existing,
    open_error::{schema_error, sql_error},
    rows::{event, operation_lease, owner, ownership},
    schema,
};
use crate::{
    local::{check_modes, operation_lock::OperationLock, paths::StatePaths, this_machine},
    position,
};

/// How long to wait for the operation's effects in flight.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// Why a handoff failed. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum HandoffError {
    /// The journal cannot be used, or a driver is running.
    #[error(transparent)]
    Journal(#[from] OpenError),
    /// No open operation has this id.
    #[error("operation {0} is not open")]
    NotOpen(OperationId),
    /// The operation has effects in flight, or another handoff is in progress.
    #[error("operation {0} is locked: it has effects in flight, or another handoff is in progress")]
    Busy(OperationId),
    /// A rollback was requested, but the operation has no rollback target.
    #[error("operation {0} is a repair and cannot be rolled back")]
    NoWayBack(OperationId),
    /// The operation does not match the request, or its lease has not expired.
    #[error("cannot hand off operation {operation}: {refusal}")]
    Refused {
        /// The operation.
        operation: OperationId,
        /// The reason.
        refusal: HandoffRefusal,
    },
}

/// A request to transfer an operation.
#[derive(Clone, Debug)]
pub struct Handoff<'a> {
    /// The state directory.
    pub dir: &'a Path,
    /// The operation's current values, which must match exactly.
    pub asked: Claimed,
    /// The new controller.
    pub to: ControllerId,
    /// The length of the new lease.
    pub length: LeaseLength,
    /// Whether the new controller is to resume the operation or roll it back.
    pub target: HandoffTarget,
    /// The current time.
    pub now: Timestamp,
}

/// The result of a handoff.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HandedOff {
    /// The new lease.
    pub lease: OperationLease,
    /// The purpose of the handoff.
    pub target: HandoffTarget,
    /// The number of ownership rows that were transferred.
    pub attached: usize,
}

impl Handoff<'_> {
    /// Performs the handoff.
    ///
    /// # Errors
    ///
    /// Fails without changing anything if a driver is running, the operation does not match the
    /// request, or its lease has not expired.
    pub fn perform(&self) -> Result<HandedOff, HandoffError> {
        let paths = StatePaths::new(self.dir);
        if !paths.lock().exists() {
            return Err(OpenError::Missing { dir: self.dir.to_owned() }.into());
        }
        check_modes(&paths)?;
        let _run = lock(&paths)?;
        swap::finish(&paths)?;
        let id = self.asked.operation;
        let locked = OperationLock::take(&paths, id, LOCK_TIMEOUT);
        let locked = locked.map_err(|error| OpenError::io(&paths.operation_locks(), error))?;
        let Some(_operation) = locked else { return Err(HandoffError::Busy(id)) };
        let path = paths.journal();
        let mut conn = open_existing(&paths)?;
        schema::check(&conn).map_err(|error| schema_error(&path, error))?;
        if position::find(&conn).map_err(|error| sql_error(&path, error))?.is_some() {
            let why = "the run's journal is in etcd, where a new leader takes over every operation";
            return Err(OpenError::Unsafe { path, why }.into());
        }
        self.transact(&mut conn).map_err(|error| sql_error(&path, error))?
    }

    fn transact(&self, conn: &mut Connection) -> rusqlite::Result<Result<HandedOff, HandoffError>> {
        let id = self.asked.operation;
        let tx = conn.transaction_with_behavior(TransactionBehavior::Immediate)?;
        let current = operation_lease::open(&tx)?.into_iter().find(|row| row.operation == id);
        let (Some(current), Some(owner)) = (current, owner::find(&tx)?) else {
            return Ok(Err(HandoffError::NotOpen(id)));
        };
        let fence = owner.fence.next();
        let to = (self.to.clone(), fence, self.length);
        let claimed = current.claimed();
        let lease = match hand_off((&claimed, &current.lease), &self.asked, to, self.now) {
            Ok(lease) => lease,
            Err(refusal) => return Ok(Err(HandoffError::Refused { operation: id, refusal })),
        };
        if self.target == HandoffTarget::Rollback && !current.way_back {
            return Ok(Err(HandoffError::NoWayBack(id)));
        }
        owner::write(&tx, &OwnerRecord { fence, ..owner })?;
        // Record this machine, so that the next driver here can continue without waiting.
        operation_lease::put(&tx, id, &lease, &this_machine(), Some(self.target))?;
        let attached = self.rebind(&tx, fence)?;
        self.log_event(&tx, &lease)?;
        tx.commit()?;
        Ok(Ok(HandedOff { lease, target: self.target, attached }))
    }

    /// Transfers the operation's ownership rows to the new controller. Returns their number.
    fn rebind(&self, conn: &Connection, fence: Fence) -> rusqlite::Result<usize> {
        // The next driver rebuilds unreadable rows under its own fence.
        let mut rows = ownership::all(conn)?.rows;
        rows.retain(|row| row.tenure.operation == self.asked.operation);
        let attached = rows.len();
        for row in rows {
            ownership::put(conn, &row.handed_to(&self.to, fence))?;
        }
        Ok(attached)
    }

    fn log_event(&self, conn: &Connection, lease: &OperationLease) -> rusqlite::Result<()> {
        let text = format!(
            "operation {} was handed off from {} to {} (fence {}, target {})",
            self.asked.operation, self.asked.owner, lease.owner, lease.fence, self.target
        );
        let subject = Subject::Group(self.asked.group.clone());
        event::append(conn, &subject, "handed-off", &text, self.now)
    }
}
