//! The manager itself: takes shapes and responses, and returns requests.

use alloc::{sync::Arc, vec::Vec};
use core::mem::take;

use super::{
    inspections::Inspections,
    request::{Request, Response, Task},
    shape::{ManagerError, checked},
    status::Status,
};
use crate::{
    desired::{ClusterShape, ShapeError},
    effect::{EffectReport, EffectResult, follow_up},
    fold::Fact,
    id::{GroupId, LogicalNodeId},
    observed::ClusterState,
    passes::Passes,
    time::{Millis, Timestamp},
    util::tree::CollectTree as _,
};

/// How often every node is inspected, unless the caller chooses otherwise.
const INSPECTION_PERIOD: Millis = Millis::from_secs(5);

/// Keeps a fleet at its shape. It decides, and you do the I/O.
///
/// Your program repeats four steps:
///
/// 1. [`poll`](Self::poll) returns the [`Request`]s that are due.
/// 2. If the nodes can outlive the program, save the manager now, before any request runs.
/// 3. Perform each request, and [`report`](Self::report) its result. [`Task`] says what each means.
/// 4. Sleep until [`next_due`](Self::next_due), or until you have a result or a new shape.
///
/// The front page of `reconciler_core` has a complete program. Memory depends on the size of the fleet,
/// not on its history.
///
/// # Rules
///
/// These are the rules of the `driver` crate. Each group's [`Policy`](crate::desired::Policy) sets
/// their figures, and its defaults are given here.
///
/// | When | The manager |
/// |---|---|
/// | A count changes | Adds or removes the highest slots. A new node waits for its group's dependencies, and is ready once it has run for 250 ms. |
/// | A node fails | Replaces it, with backoff. After five failures in a row, each before the node was stable for 10 s, the slot is [held](Status::Held) until you [`release`](Self::release) it. |
/// | A spec changes | Replaces one node at a time. Each new one is observed for 5 s and inspected before the next old one stops. |
/// | A new node fails during that update | [Rolls the group back](Status::RolledBack). A failure after the update has ended is only repaired. |
///
/// Set `update.observation` to the longest time that a bad workload takes to die. Zero stands for the
/// five seconds, so use one millisecond for the quickest update.
///
/// # Saving and loading
///
/// A manager implements `Serialize` and `Deserialize`. Use a format that describes itself, such as
/// JSON, and replace the file atomically. The saved form has a version, and later releases load it.
///
/// ```
/// use reconciler_core::{ClusterManager, desired::*, id::*, manager::Task, time::Timestamp};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let (shape, boot, join) = Default::default();
/// # let spec = NodeSpec { role: "web".into(), provider: "cloud".parse()?, shape, boot, join };
/// # let web = RunNodeGroupSpec::new("web".parse()?, 1, spec, Policy::default());
/// # let shape = ClusterShape::new("demo".parse()?, Uuid::from_bytes([1; 16]), Generation::new(1), [web])?;
/// # let now = Timestamp::ZERO;
/// let mut fleet = ClusterManager::new(shape)?;
/// let requests = fleet.poll(now);
/// let saved = serde_json::to_string(&fleet)?;
/// assert!(matches!(requests[0].task, Task::Run(_)));
///
/// // The program dies here, before or after it has run the command. The next one finds out which.
/// let mut fleet: ClusterManager = serde_json::from_str(&saved)?;
/// assert!(matches!(fleet.poll(now)[0].task, Task::Inspect(_)));
/// # Ok(())
/// # }
/// ```
///
/// A loaded manager inspects every node before it decides anything, and repeats a command only if that
/// shows that it had no effect. So it is enough to save when `poll` has returned a [`Task::Run`], and
/// after a call of [`set_shape`](Self::set_shape) or [`release`](Self::release) that must not be lost.
///
/// # Assumptions
///
/// - Only one manager has the fleet at a time. Hold a lock beside the saved state.
/// - An inspection finds everything that a command has made, also if the program died during it.
/// - The saved state is not lost. The manager never lists a provider, so it finds no node that it has
///   no record of.
#[derive(Clone, Debug)]
pub struct ClusterManager {
    pub(super) passes: Passes,
    inspections: Inspections,
    pub(super) inspection_period: Millis,
    /// When all nodes were last inspected.
    inspected_at: Option<Timestamp>,
    /// True from a load until every node's inspection has ended.
    is_resuming: bool,
    /// True if the last poll has not seen everything that the manager knows.
    has_news: bool,
    /// True if that includes a change of the shape.
    is_edited: bool,
}

impl ClusterManager {
    /// Creates the manager of a fleet that has no nodes yet.
    ///
    /// The ids of attempts are derived from the shape's UUID, so give each fleet its own.
    ///
    /// # Errors
    ///
    /// Fails if the shape has parts that need the `driver` crate, such as hooks, probes or volumes.
    #[expect(clippy::needless_pass_by_value, reason = "the manager's shape replaces the caller's")]
    pub fn new(shape: ClusterShape) -> Result<Self, ManagerError> {
        let passes = Passes::new(checked(&shape)?, ClusterState::default());
        Ok(Self::resumed(passes, INSPECTION_PERIOD))
    }

    /// A manager that has not seen the nodes of `passes` yet.
    pub(super) fn resumed(passes: Passes, inspection_period: Millis) -> Self {
        let mut inspections = Inspections::default();
        let nodes = passes.observed.nodes().flat_map(|(_, record)| record.attempts());
        for node in nodes.filter(|node| node.may_own()) {
            inspections.add(node.slot.clone(), node.attempt);
        }

        let mut manager = Self {
            passes,
            is_resuming: !inspections.is_empty(),
            inspections,
            inspection_period,
            inspected_at: None,
            has_news: true,
            is_edited: false,
        };
        manager.retry_outages();
        manager
    }

    /// Declares what the fleet should be from now on. A group that `shape` lacks is destroyed.
    ///
    /// You can pass the same shape again at any time, also after a load. A spec that was rolled back stays
    /// rolled back until you call [`release`](Self::release), and the rest of `shape` applies. The manager
    /// numbers the generations itself, so it ignores that of `shape`.
    ///
    /// # Errors
    ///
    /// Fails where [`new`](Self::new) would, and for a shape with another UUID. Nothing changes then.
    #[expect(clippy::needless_pass_by_value, reason = "the manager's shape replaces the caller's")]
    pub fn set_shape(&mut self, shape: ClusterShape) -> Result<(), ManagerError> {
        let Passes { desired: live, rejected, .. } = &mut self.passes;
        if shape.uuid != live.uuid {
            return Err(ShapeError::WrongRun { expected: live.uuid, found: shape.uuid }.into());
        }
        let shape = checked(&shape)?;

        // Each new try of a bad spec would stop a healthy node.
        rejected.retain(|name, bad| shape.group(name).is_some_and(|group| group.spec == bad.spec));
        let restored = rejected.keys().filter_map(|name| live.group(name));
        let shape =
            shape.with_specs(restored.map(|group| (group.group.clone(), Arc::clone(&group.spec))));

        if !live.same_content(&shape) {
            self.replace_shape(&shape);
        }
        Ok(())
    }

    /// The shape that the fleet converges to. After a rollback, it has the restored spec.
    pub const fn shape(&self) -> &ClusterShape {
        &self.passes.desired
    }

    /// The record of each node, for example through [`ClusterState::nodes`].
    pub const fn state(&self) -> &ClusterState {
        &self.passes.observed
    }

    /// How far the fleet is from its shape.
    pub fn status(&self) -> Status {
        // Saved records say what was true back then, and a hold may end with the shape that it was for.
        if self.is_resuming || self.is_edited {
            return Status::Converging;
        }

        Status::of(&self.passes)
    }

    /// Decides everything that can be decided at `now`, and returns the requests to perform.
    ///
    /// It is safe to call at any time. Each request is returned once, and counts as begun: a command
    /// has its [timeout](crate::desired::Timeouts) from `now`, and an inspection two minutes. A command
    /// that gets no response in that time is inspected.
    ///
    /// With the feature `std`, `now` can be a `SystemTime`.
    #[must_use = "the requests are recorded as sent"]
    pub fn poll(&mut self, now: impl Into<Timestamp>) -> Vec<Request> {
        let now = now.into();
        self.has_news = false;
        self.is_edited = false;
        self.inspections.expire(&mut self.passes, now);

        if self.is_resuming {
            // Nobody watched the nodes in between, so those of an update must be proven again.
            self.passes.observed.watch_from(now);
            self.inspected_at = Some(now);
            self.is_resuming = !self.inspections.is_empty();
        }

        let mut requests = if self.is_resuming { Vec::new() } else { self.decide(now) };
        self.inspections.send(&mut self.passes, &mut requests, now);
        requests
    }

    /// Takes the result of a request. Call [`poll`](Self::poll) afterwards.
    ///
    /// A second response changes nothing, and neither does one that comes after the manager has given
    /// the request up.
    pub fn report(&mut self, request: &Request, response: Response, now: impl Into<Timestamp>) {
        let now = now.into();
        self.has_news = true;

        match request.task {
            Task::Run(_) => self.report_command(request, response.into_result(), now),
            Task::Inspect(_) => {
                self.inspections.answer(&mut self.passes, request, response.into_inspection(), now);
            }
        }
    }

    /// When to call [`poll`](Self::poll) if nothing else happens first. The time may be in the past.
    ///
    /// It is `None` only for a fleet without nodes, or one that is never inspected.
    pub fn next_due(&self) -> Option<Timestamp> {
        if self.has_news {
            return Some(Timestamp::ZERO);
        }

        // No timer of a node can be acted on yet.
        if self.is_resuming {
            return self.inspections.next_due();
        }

        let timers = [self.passes.next_due(), self.inspections.next_due(), self.next_round()];
        timers.into_iter().flatten().min()
    }

    /// Has the next poll inspect `slot`, for example because you saw its process exit.
    pub fn inspect(&mut self, slot: &LogicalNodeId) {
        if let Some(record) = self.passes.observed.record(slot) {
            self.inspections.add_idle(record);
            self.has_news = true;
        }
    }

    /// Sets how often every node is inspected, which is how the manager notices a failure. The default is
    /// five seconds, and `Millis::new(u64::MAX)` means never.
    pub const fn set_inspection_period(&mut self, period: Millis) {
        self.inspection_period = period;
    }

    /// Has the manager try again: ends the holds on `group` and on its nodes, and repeats an update that
    /// was rolled back.
    pub fn release(&mut self, group: &GroupId, now: impl Into<Timestamp>) {
        let now = now.into();
        if let Some(rejected) = self.passes.rejected.remove(group) {
            self.replace_shape(&self.passes.desired.with_specs([(group.clone(), rejected.spec)]));
        }

        let Some(state) = self.passes.observed.group(group) else { return };
        let slots: Vec<_> = state.records().map(|record| record.slot.clone()).collect();
        for slot in slots {
            self.passes.fold(Fact::ReleasedSlot(slot), now);
        }
        self.passes.fold(Fact::ReleasedGroup(group.clone()), now);
        self.has_news = true;
    }

    fn replace_shape(&mut self, shape: &ClusterShape) {
        // The generation is part of each attempt's id, so a slot that returns gets new ids.
        self.passes.desired = shape.at_generation(self.passes.desired.generation.next());

        self.retry_outages();
        self.has_news = true;
        self.is_edited = true;
    }

    /// Runs the passes. Returns their commands, and adds the inspections that are due.
    fn decide(&mut self, now: Timestamp) -> Vec<Request> {
        let work = self.passes.run(now);

        let mut requests = Vec::new();
        for sent in work.commands {
            self.inspections.cancel(&sent.slot, sent.attempt);

            let node = self.passes.node(&sent.slot, sent.attempt);
            requests
                .extend(node.map(|node| Request::new(node, sent.step, Task::Run(sent.command))));
        }

        for (slot, attempt) in work.inspections {
            self.inspections.add(slot, attempt);
        }

        // A clock that went back must not delay the next round by more than its period.
        self.inspected_at = Some(self.inspected_at.unwrap_or(now).min(now));
        if self.next_round().is_some_and(|due| due <= now) {
            self.inspected_at = Some(now);
            for (_, record) in self.passes.observed.nodes() {
                self.inspections.add_idle(record);
            }
        }

        requests
    }

    fn report_command(&mut self, request: &Request, result: EffectResult, now: Timestamp) {
        let node = self.passes.node(&request.slot, request.attempt);
        let pending = node.and_then(|node| node.pending.as_ref());
        let Some(pending) = pending.filter(|pending| pending.step == request.step) else { return };

        let report = EffectReport {
            step: request.step,
            slot: request.slot.clone(),
            attempt: request.attempt,
            command: pending.command,
            result: follow_up::normalised(pending.command, result),
            look: None,
        };

        // As in the driver, a provider's word is not enough: an inspection must agree.
        if follow_up::needs_inspection(report.command, &report.result) {
            self.inspections.add_check(report);
        } else {
            self.passes.fold(Fact::Reported(report), now);
        }
    }

    /// When all nodes are next inspected.
    fn next_round(&self) -> Option<Timestamp> {
        let due = self.inspected_at?.after(self.inspection_period);
        (due < Timestamp::MAX && !self.passes.observed.is_empty()).then_some(due)
    }

    /// Lets nodes that failed because their provider was down try again without a release. Any other
    /// crash loop stays on hold, since each attempt may rent a machine.
    fn retry_outages(&mut self) {
        let Passes { desired, observed, .. } = &mut self.passes;
        let providers = desired.groups().map(|group| (group.spec.provider.clone(), false));

        let now = observed.latest();
        *observed = take(observed).with_retries(providers.collect_tree(), now);
    }
}
