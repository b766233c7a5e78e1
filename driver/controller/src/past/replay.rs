//! Rebuilds the state of a slot from the texts of its events, in this version's wording or that of
//! release 0.1.

use std::collections::BTreeMap;

use checkpoint::model::event::EventRow;
use reconciler_core::{
    observed::{NodeRecord, NodeStage, StageName},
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
    /// By the name of the probe.
    pub(super) failing: BTreeMap<&'a str, &'a EventRow>,
}

impl<'a> Attempt<'a> {
    /// The current attempt after `events`, which are those of one slot or one group.
    pub(super) fn after(events: impl IntoIterator<Item = &'a EventRow>) -> Self {
        let (mut current, mut second) = (Self::default(), Self::default());
        for event in events {
            let text: &str = event.text.as_str();
            match text.strip_prefix("attempt ").and_then(|rest| rest.split_once(' ')) {
                Some((number, text)) if number.ends_with(':') => second.apply(event, text),
                Some(_) if event.kind == "stage" => current = std::mem::take(&mut second),
                Some(_) | None => current.apply(event, text),
            }
        }
        current
    }

    /// The stage before the event `next`, if that changed the stage of the current attempt.
    pub(super) fn stage_before(next: &EventRow) -> Option<StageName> {
        stage_named(next.text.as_str().split_once(" -> ")?.0)
    }

    /// Takes the stage from a record that has been in it since `at` or earlier.
    pub(super) fn adopt(&mut self, record: &NodeRecord, at: Timestamp) {
        (self.stage, self.since) = (Some(record.stage.name()), Some(record.since));
        self.is_completed =
            matches!(record.stage, NodeStage::Dormant { completed: Some(end), .. } if end <= at);
    }

    fn apply(&mut self, event: &'a EventRow, text: &'a str) {
        match event.kind.as_str() {
            "stage" => self.enter(text, event.first_at),
            "hold" => self.hold = (!text.starts_with("no longer")).then_some(event),
            "probe" => {
                let probe = text.split(' ').nth(1).unwrap_or_default();
                // Only a failure has a message.
                if text.contains(": ") {
                    self.failing.insert(probe, event);
                } else {
                    self.failing.remove(probe);
                }
            }
            _ => {}
        }
    }

    fn enter(&mut self, text: &str, at: Timestamp) {
        let Some(stage) = text.rsplit(' ').next().and_then(stage_named) else {
            if text == "completed" {
                (self.stage, self.since) = (Some(StageName::Dormant), Some(at));
                self.is_completed = true;
            } else {
                *self = Self { is_removed: true, since: Some(at), ..Self::default() };
            }
            return;
        };
        self.previous = text.split(' ').next().and_then(stage_named);
        (self.stage, self.since) = (Some(stage), Some(at));
        (self.is_completed, self.is_removed) = (false, false);
        if !runs(stage) {
            self.failing.clear();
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

fn stage_named(name: &str) -> Option<StageName> {
    StageName::ALL.into_iter().find(|stage| stage.as_str() == name)
}

fn runs(stage: StageName) -> bool {
    (StageName::BootstrapRunning..=StageName::Dormant).contains(&stage)
}

#[cfg(test)]
mod tests {
    use reconciler_core::{
        desired::ProbeKind,
        fold::EventKind,
        hold::HoldCode,
        id::{AttemptOrdinal, PassNumber},
        observed::ProbeVerdict,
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
            rows.push(EventRow {
                seq: 1,
                first_at: Timestamp::default(),
                at: Timestamp::default(),
                pass: PassNumber::default(),
                subject: "web-0".to_owned(),
                kind: event.word().to_owned(),
                text: event.to_string().into(),
                count: 1,
            });
            let found = Attempt::after(&rows);
            assert_eq!(
                (found.describe(), found.hold.is_some()),
                (Some(expected), is_held),
                "{event}"
            );
        }
    }
}
