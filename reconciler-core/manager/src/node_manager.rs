//! Drives a single node through its lifecycle, for programs that do not need a whole cluster.

use alloc::{boxed::Box, collections::BTreeMap, sync::Arc, vec::Vec};

use crate::{
    desired::{ClusterShape, DesiredRunState, LogicalNodeSpec, RunNodeGroupSpec, ShapeError},
    effect::{EffectReport, EffectResult, Listing, NodeManagerCommand},
    fold::{Fact, Transition},
    hold::Hold,
    id::{LogicalNodeId, RunName, Uuid},
    observed::{ClusterState, NodeRecord, Slots},
    passes::Passes,
    time::Timestamp,
};

/// Why a [`NodeManager`] cannot manage a spec.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NodeManagerError {
    /// The spec declares hooks. A hook is not a [`NodeManagerCommand`], so it could never run.
    #[error("cannot manage {0}: it declares hooks; remove them, or use `reconcile` instead")]
    Hooks(LogicalNodeId),
    /// The slot's index is beyond the size limit of a group.
    #[error(transparent)]
    Shape(#[from] ShapeError),
}

/// The state machine of one node: it owns the node's record, takes facts, and returns commands.
///
/// Every method that returns commands applies the rules until the node needs its provider or has
/// to wait. It returns at most one command and records it as sent. The caller then:
///
/// - runs the command and passes the result to [`finish`](Self::finish);
/// - passes anything else that it observes, such as an exit, to [`handle`](Self::handle);
/// - answers [`needs_inspection`](Self::needs_inspection) with a [`Fact::Looked`];
/// - calls [`poll`](Self::poll) once at the start, and again at [`next_due`](Self::next_due).
///
/// It runs the passes of [`ClusterManager`](crate::manager::ClusterManager) on one slot, including
/// timeouts, restarts with backoff, and holds. Rules that span several nodes do not apply: the spec
/// never changes, and its dependencies on other groups are ignored. It takes a provider's word for
/// a result, and cannot be saved. For those, give a `ClusterManager` a group of one.
///
/// ```
/// use reconciler_core::{desired::*, effect::*, id::*, node_manager::NodeManager, time::Timestamp};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let (shape, boot, join) = Default::default();
/// # let spec = NodeSpec { role: "web".into(), provider: "fake".parse()?, shape, boot, join };
/// let group = RunNodeGroupSpec::new("web".parse()?, 3, spec, Policy::default());
/// let (run, now) = (Uuid::from_bytes([1; 16]), Timestamp::ZERO);
/// for node in expand_node_group(&group, run, Generation::new(1)) {
///     let mut manager = NodeManager::new(run, node, now)?;
///     assert!(matches!(manager.poll(now)[..], [NodeManagerCommand::CreateLease(_)]));
///     // The command is in flight, so it is not returned again.
///     assert!(manager.poll(now).is_empty());
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct NodeManager {
    slot: LogicalNodeId,
    /// One group, just large enough to contain the slot. Its other slots are never decided.
    passes: Passes,
    needs_inspection: bool,
}

impl NodeManager {
    /// Creates the manager of a new node of the run `run`.
    ///
    /// # Errors
    /// Fails if the spec declares hooks, or if its slot index is beyond the size limit of a group.
    pub fn new(
        run: Uuid,
        mut spec: LogicalNodeSpec,
        now: Timestamp,
    ) -> Result<Self, NodeManagerError> {
        if !spec.policy.hooks.is_empty() {
            return Err(NodeManagerError::Hooks(spec.slot));
        }
        if !spec.policy.after.is_empty() {
            Arc::make_mut(&mut spec.policy).after = BTreeMap::new();
        }
        let slot = spec.slot.clone();
        let group = RunNodeGroupSpec {
            group: slot.group.clone(),
            count: slot.index.saturating_add(1),
            spec: Arc::clone(&spec.spec),
            policy: Arc::clone(&spec.policy),
            revision: spec.revision,
            power: DesiredRunState::default(),
        };
        let desired = ClusterShape::new(RunName::of_group(&slot.group), run, spec.born, [group])?;

        let mut passes = Passes::new(desired, ClusterState::default());
        passes.only = Some(Slots::from([slot.clone()]));

        let transition = Transition::Insert(Box::new(spec));
        passes.fold(Fact::Decided { slot: slot.clone(), transition }, now);
        Ok(Self { slot, passes, needs_inspection: false })
    }

    /// The node's record, or `None` once [`destroy`](Self::destroy) has completed.
    pub fn record(&self) -> Option<&NodeRecord> {
        self.passes.observed.record(&self.slot).map(AsRef::as_ref)
    }

    /// The hold that stops the node, if any.
    ///
    /// [`Fact::ReleasedSlot`] ends a hold in the record, and [`Fact::ReleasedGroup`] any other.
    pub fn hold(&self) -> Option<&Hold> {
        let own = self.record().and_then(|record| record.hold.as_deref());
        own.or_else(|| self.passes.observed.group(&self.slot.group)?.hold())
    }

    /// When to call [`poll`](Self::poll) if nothing else happens first.
    pub fn next_due(&self) -> Option<Timestamp> {
        self.passes.next_due()
    }

    /// Whether the outcome of a command is unknown, and the node waits for a [`Fact::Looked`].
    pub const fn needs_inspection(&self) -> bool {
        self.needs_inspection
    }

    /// Applies a fact and returns the next commands.
    ///
    /// Stale facts and facts about other nodes change nothing. Neither do [`Fact::Decided`],
    /// [`Fact::Dispatched`] and the facts of an update, because the manager makes its own decisions.
    #[must_use = "the commands are recorded as sent"]
    pub fn handle(&mut self, mut fact: Fact, now: Timestamp) -> Vec<NodeManagerCommand> {
        // The leases of other nodes would count as orphans and keep this one from being created.
        if let Fact::Listed {
            listing: Listing::Complete(leases) | Listing::Partial(leases, _),
            ..
        } = &mut fact
        {
            let attempt = self.record().map(|record| record.attempt.uuid);
            leases.retain(|lease| Some(lease.attempt) == attempt);
        }
        let is_decision = matches!(
            fact,
            Fact::Decided { .. }
                | Fact::Dispatched { .. }
                | Fact::Rollout { .. }
                | Fact::Paused(..)
        );
        if !is_decision {
            self.passes.fold(fact, now);
        }
        self.poll(now)
    }

    /// Applies the result of the command in flight, if there is one, and returns the next commands.
    ///
    /// If a result can arrive after its command has timed out, send a [`Fact::Reported`] with the
    /// step from [`NodeRecord::pending`] instead, so that it is not taken for a later command's.
    #[must_use = "the commands are recorded as sent"]
    pub fn finish(&mut self, result: EffectResult, now: Timestamp) -> Vec<NodeManagerCommand> {
        if let Some(NodeRecord { attempt, pending: Some(pending), .. }) = self.record() {
            let report = EffectReport {
                step: pending.step,
                slot: self.slot.clone(),
                attempt: *attempt,
                command: pending.command,
                result,
                look: None,
            };
            self.passes.fold(Fact::Reported(report), now);
        }
        self.poll(now)
    }

    /// Starts to destroy the node and returns the next commands. This cannot be undone.
    ///
    /// The record is removed once an inspection has confirmed that the lease is gone.
    #[must_use = "the commands are recorded as sent"]
    pub fn destroy(&mut self, now: Timestamp) -> Vec<NodeManagerCommand> {
        self.passes.desired = self.passes.desired.emptied();
        self.poll(now)
    }

    /// Applies the timers that have expired and returns the next commands.
    #[must_use = "the commands are recorded as sent"]
    pub fn poll(&mut self, now: Timestamp) -> Vec<NodeManagerCommand> {
        let work = self.passes.run(now);
        self.needs_inspection = !work.inspections.is_empty();
        work.commands.into_iter().map(|sent| sent.command).collect()
    }
}
