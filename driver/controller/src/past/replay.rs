//! Rebuilds the state of a slot from the data of its events.

use std::collections::BTreeMap;

use checkpoint::model::event::{EventData, EventRow};
use reconciler_core::{
    desired::ProbeKind,
    observed::{NodeRecord, NodeStage, ProbeVerdict, StageName},
    time::Timestamp,
};

/// The state of one attempt.
#[derive(Default)]
pub(super) struct Attempt<'a> {
    pub(super) stage: Option<StageName>,
    pub(super) since: Option<Timestamp>,
    previous: Option<StageName>,
    is_completed: bool,
    pub(super) is_removed: bool,
    pub(super) hold: Option<&'a EventRow>,
    pub(super) failing: BTreeMap<ProbeKind, &'a EventRow>,
}

impl<'a> Attempt<'a> {
    /// The current attempt after `events`, which are those of one slot or one group.
    pub(super) fn after(events: impl IntoIterator<Item = (&'a EventRow, EventData)>) -> Self {
        let (mut current, mut second) = (Self::default(), Self::default());
        for (event, data) in events {
            if let EventData::Second(data) = data {
                second.apply(event, &data);
            } else if data == EventData::Promoted {
                current = std::mem::take(&mut second);
            } else {
                current.apply(event, &data);
            }
        }
        current
    }

    /// Takes the stage from a record that has been in it since `at` or earlier.
    pub(super) fn adopt(&mut self, record: &NodeRecord, at: Timestamp) {
        (self.stage, self.since) = (Some(record.stage.name()), Some(record.since));
        self.is_completed =
            matches!(record.stage, NodeStage::Dormant { completed: Some(end), .. } if end <= at);
    }

    fn apply(&mut self, event: &'a EventRow, data: &EventData) {
        let since = Some(event.first_at);
        match data {
            EventData::Stage { from, to } => {
                (self.previous, self.stage, self.since) = (*from, Some(*to), since);
                (self.is_completed, self.is_removed) = (false, false);
                if !runs(*to) {
                    self.failing.clear();
                }
            }
            EventData::Completed => {
                (self.stage, self.since, self.is_completed) =
                    (Some(StageName::Dormant), since, true);
            }
            EventData::Removed => *self = Self { is_removed: true, since, ..Self::default() },
            EventData::Held(_) => self.hold = Some(event),
            EventData::Released => self.hold = None,
            EventData::Probe { kind, verdict: ProbeVerdict::Failing } => {
                self.failing.insert(*kind, event);
            }
            EventData::Probe { kind, .. } => {
                self.failing.remove(kind);
            }
            EventData::Promoted
            | EventData::Orphan { .. }
            | EventData::OrphanGone { .. }
            | EventData::Second(_)
            | _ => {}
        }
    }

    /// A description of the state, or `None` if the stage is not known.
    pub(super) fn describe(&self) -> Option<&'static str> {
        if self.is_removed {
            return Some("it had been removed");
        }
        Some(match self.stage? {
            _ if self.is_completed => "its job had completed",
            StageName::New => "it was waiting to be created",
            StageName::LeaseRequested => "its provider was creating it",
            StageName::EndpointKnown if self.previous.is_some_and(runs) => {
                "its workload had been stopped"
            }
            StageName::LeaseCreated | StageName::EndpointKnown => "its workload was not running",
            StageName::BootstrapRunning | StageName::SwactorJoined => "it was starting",
            StageName::HandedOff | StageName::Dormant if self.failing.is_empty() => {
                "it was running"
            }
            StageName::HandedOff | StageName::Dormant => "it was running, and a probe was failing",
            StageName::Failed => "it had failed",
            StageName::Destroyed if self.previous == Some(StageName::Failed) => {
                "it had failed and was not yet replaced"
            }
            StageName::Destroyed => "it had been destroyed",
        })
    }
}

fn runs(stage: StageName) -> bool {
    (StageName::BootstrapRunning..=StageName::Dormant).contains(&stage)
}

#[cfg(test)]
mod tests {
    use reconciler_core::{
        fold::{About, EventKind},
        hold::HoldCode,
        id::{AttemptOrdinal, PassNumber},
        observed::ClusterState,
    };

    use super::*;

    #[test]
    fn every_event_that_changes_the_state_is_understood() {
        use StageName::{Dormant, Failed, HandedOff, New};
        let [first, second] = [1, 2].map(AttemptOrdinal::new);
        let stage = |from, to| EventKind::Stage { from, to };
        let said = || "refused".to_owned().into();
        let probe =
            |verdict| EventKind::Probe { kind: ProbeKind::Readiness, verdict, said: said() };
        let steps = [
            (stage(None, New), "it was waiting to be created", false),
            (stage(Some(HandedOff), Dormant), "it was running", false),
            (probe(ProbeVerdict::Failing), "it was running, and a probe was failing", false),
            (probe(ProbeVerdict::Passing), "it was running", false),
            (stage(Some(Dormant), Failed), "it had failed", false),
            (EventKind::Held(HoldCode::CrashLoop, said()), "it had failed", true),
            (EventKind::Released(HoldCode::CrashLoop), "it had failed", false),
            (EventKind::Beside(second, stage(None, HandedOff).into()), "it had failed", false),
            (EventKind::Promoted { from: first, to: second }, "it was running", false),
            (EventKind::Beside(first, EventKind::Reaped.into()), "it was running", false),
            (EventKind::Completed, "its job had completed", false),
            (EventKind::Reaped, "it had been removed", false),
        ];
        let mut rows = Vec::new();
        for (event, expected, is_held) in steps {
            let about = About::Slot("web-0".parse().unwrap());
            let data = driver_operations::event_data::of(&about, &event, &ClusterState::default());
            let row = EventRow {
                seq: 1,
                first_at: Timestamp::default(),
                at: Timestamp::default(),
                pass: PassNumber::default(),
                subject: "web-0".to_owned(),
                kind: event.word().to_owned(),
                text: "any wording".into(),
                count: 1,
            };
            rows.extend(data.map(|data| (row, data)));
            let found = Attempt::after(rows.iter().map(|(row, data)| (row, data.clone())));
            assert_eq!(
                (found.describe(), found.hold.is_some()),
                (Some(expected), is_held),
                "{event}"
            );
        }
    }
}
