//! The input of the next pass: the facts that have arrived, and requests for a pass.
//!
//! Most facts cause a pass at once. Progress within a session changes no decision, so it waits
//! briefly to share a pass and a journal sync with whatever comes next.

use std::time::Duration;

use driver_controller::clock::millis;
use reconciler_core::{
    desired::ProbeKind,
    fold::Fact,
    id::{AttemptId, ResourceId},
    resource::ResourceFact,
    time::Millis,
};
use tokio::time::Instant;

/// How long progress may wait. It is too short for a person to notice.
const BATCH_DELAY: Duration = Duration::from_millis(25);

/// The most facts that one pass folds. A thousand block the event loop for about 10 ms. A listing
/// is a single fact, so it is never split.
const FACTS_MAX: usize = 1_000;

/// Facts that are not folded yet, in order of arrival.
#[derive(Debug)]
pub struct FactQueue {
    /// An inspection comes with the time of its request.
    facts: Vec<(Fact, Option<Instant>)>,
    resource_facts: Vec<(ResourceId, ResourceFact)>,
    due: Option<Instant>,
    /// The cause of the next pass, for the history.
    trigger: &'static str,
    /// True if a pass is needed even without facts.
    pass_requested: bool,
}

impl Default for FactQueue {
    fn default() -> Self {
        Self {
            facts: Vec::new(),
            resource_facts: Vec::new(),
            due: None,
            trigger: "start",
            pass_requested: false,
        }
    }
}

impl FactQueue {
    /// Names the cause of the next pass.
    pub const fn set_trigger(&mut self, trigger: &'static str) {
        self.trigger = trigger;
    }

    pub(crate) const fn take_trigger(&mut self) -> &'static str {
        std::mem::replace(&mut self.trigger, "due")
    }

    #[cfg(feature = "sim")]
    pub(crate) const fn trigger(&self) -> &'static str {
        self.trigger
    }

    /// Asks the event loop for a pass.
    pub const fn request_pass(&mut self) {
        self.pass_requested = true;
    }

    /// Records, at the end of a pass, whether another one must follow.
    pub(crate) const fn set_pass_requested(&mut self, requested: bool) {
        self.pass_requested = requested;
    }

    pub(crate) const fn is_pass_requested(&self) -> bool {
        self.pass_requested
    }

    /// Adds a fact that needs a pass now.
    pub(crate) fn push(&mut self, fact: Fact) {
        self.add(fact, None, Instant::now());
    }

    /// Adds the result of an inspection. It needs a pass now.
    pub(crate) fn push_inspection(&mut self, fact: Fact, asked_at: Option<Instant>) {
        self.add(fact, asked_at, Instant::now());
    }

    /// Adds a fact that can wait to be batched with others.
    pub(crate) fn push_batched(&mut self, fact: Fact) {
        self.add(fact, None, Instant::now() + BATCH_DELAY);
    }

    /// Adds a fact about a volume, network or service. It needs a pass now.
    pub(crate) fn push_resource(&mut self, id: ResourceId, fact: ResourceFact) {
        self.resource_facts.push((id, fact));
        self.due = Some(Instant::now());
    }

    /// Takes all facts about resources. A pass calls this together with [`Self::take`].
    pub(crate) fn take_resource_facts(&mut self) -> Vec<(ResourceId, ResourceFact)> {
        std::mem::take(&mut self.resource_facts)
    }

    fn add(&mut self, fact: Fact, asked_at: Option<Instant>, due: Instant) {
        self.facts.push((fact, asked_at));
        self.due = Some(self.due.map_or(due, |known| known.min(due)));
    }

    pub(crate) fn has_probe_result(&self, of: AttemptId, probe: ProbeKind) -> bool {
        self.facts.iter().any(|(fact, _)| {
            matches!(fact, Fact::Probed { attempt, kind, .. } if *attempt == of && *kind == probe)
        })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.facts.is_empty() && self.resource_facts.is_empty()
    }

    /// When the queued facts need a pass.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.due
    }

    /// Takes as many of the oldest facts as one pass folds. The rest stay due.
    pub(crate) fn take(&mut self) -> Vec<Fact> {
        let rest = self.facts.split_off(self.facts.len().min(FACTS_MAX));
        self.due = self.due.filter(|_| !rest.is_empty());
        let oldest = std::mem::replace(&mut self.facts, rest);
        oldest.into_iter().map(|(fact, asked_at)| with_age(fact, asked_at)).collect()
    }
}

/// Adds the age of an inspection to its visibility delay. An absence is judged when it is folded,
/// and behind a slow provider or disk a new lease may have become visible since the request.
pub fn with_age(mut fact: Fact, asked_at: Option<Instant>) -> Fact {
    if let (Fact::Looked { visibility, .. }, Some(asked_at)) = (&mut fact, asked_at)
        && *visibility > Millis::ZERO
    {
        *visibility = millis(Duration::from_millis(visibility.get()) + asked_at.elapsed());
    }
    fact
}

#[cfg(test)]
mod tests {
    use reconciler_core::{
        id::{AttemptOrdinal, LogicalNodeId, SessionId, Uuid},
        observed::SessionStage,
    };

    use super::*;

    fn fact(seq: u64) -> Fact {
        let attempt =
            AttemptId { ordinal: AttemptOrdinal::new(1), uuid: Uuid::from_bytes([7; 16]) };
        Fact::Session {
            slot: LogicalNodeId::new("web".parse().expect("a name"), 0),
            attempt,
            session: SessionId::new(1),
            seq,
            stage: SessionStage::StdoutStreaming,
        }
    }

    fn number(fact: &Fact) -> u64 {
        let Fact::Session { seq, .. } = fact else { panic!("another fact: {fact:?}") };
        *seq
    }

    #[test]
    fn a_burst_is_folded_in_parts_and_in_order() {
        let mut queue = FactQueue::default();
        (0..2_500).for_each(|seq| queue.push(fact(seq)));
        let mut parts: Vec<Vec<u64>> = Vec::new();
        while queue.due().is_some() {
            parts.push(queue.take().iter().map(number).collect());
        }
        assert!(queue.is_empty());
        assert_eq!(parts.iter().map(Vec::len).collect::<Vec<_>>(), [1_000, 1_000, 500]);
        assert!(parts.into_iter().flatten().eq(0..2_500));
    }
}
