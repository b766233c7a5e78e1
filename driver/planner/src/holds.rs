//! Checks a request to release holds. An operator confirms the exact holds by their hash.

use driver_operations::release_hold::{ReleaseTarget, holds_on, release_hash};
use driver_protocol::{Refusal, RefusalKind, ReleaseView, refusal::refuse};
use reconciler_core::{
    hold::Hold,
    id::{AttemptId, GroupId, LogicalNodeId, PlanHash},
    observed::{GroupState, NodeRecord},
};

use crate::state::StateRef;

impl StateRef<'_> {
    /// Resolves `text` to a group or a slot.
    pub fn release_subject(&self, text: &str) -> Result<ReleaseTarget, Refusal> {
        if let Ok(group) = text.parse::<GroupId>()
            && (self.cluster.group(&group).is_some() || self.shape.group(&group).is_some())
        {
            return Ok(ReleaseTarget::Group(group));
        }
        match text.parse::<LogicalNodeId>() {
            Ok(slot) if self.cluster.record(&slot).is_some() => Ok(ReleaseTarget::Slot(slot)),
            Ok(_) | Err(_) => {
                let message = format!("there is no node or group `{text}`");
                let hint = Some("run `levelhead status` to list them".to_owned());
                Err(Refusal { hint, ..refuse(RefusalKind::Invalid, message) })
            }
        }
    }

    /// The attempts to inspect before `subject` is released.
    pub fn release_inspections(&self, subject: &ReleaseTarget) -> Vec<(LogicalNodeId, AttemptId)> {
        let id = |record: &NodeRecord| (record.slot.clone(), record.attempt);
        match subject {
            ReleaseTarget::Slot(slot) => {
                let record = self.cluster.record(slot).into_iter();
                record.flat_map(|record| record.attempts()).map(id).collect()
            }
            ReleaseTarget::Group(group) => {
                let doubtful = |r: &&NodeRecord| {
                    r.hold.is_some() || r.missing_since.or(r.suspect_since).is_some()
                };
                let records = self.cluster.group(group).map(AsRef::as_ref);
                let records = records.into_iter().flat_map(GroupState::records);
                records.flat_map(|record| record.attempts()).filter(doubtful).map(id).collect()
            }
        }
    }

    /// Describes the holds on `subject`. The view is marked as released if `confirm` is their hash.
    pub fn check_release(
        &self,
        subject: &ReleaseTarget,
        confirm: Option<PlanHash>,
    ) -> Result<ReleaseView, Refusal> {
        let held = holds_on(self.cluster, subject);
        if held.is_empty() {
            let hint = Some("run `levelhead status --problems` to list the holds".to_owned());
            let message = format!("{subject} is not held");
            return Err(Refusal { hint, ..refuse(RefusalKind::Invalid, message) });
        }
        let holds: Vec<&Hold> = held.iter().map(|(_, hold)| hold).collect();
        let hash = release_hash(self.shape.uuid, &subject.to_string(), &holds);
        let view = ReleaseView {
            subject: subject.to_string(),
            holds: held
                .iter()
                .map(|(at, h)| format!("{at}: {}: {}", h.code.as_str(), h.text))
                .collect(),
            seen: self.describe_nodes(subject),
            hash,
            released: false,
        };
        let Some(confirm) = confirm else { return Ok(view) };
        if confirm != hash {
            let hint = format!("levelhead release {subject} --confirm {}", hash.short());
            let message = format!("the hash does not match the current holds on {subject}");
            return Err(Refusal { hint: Some(hint), ..refuse(RefusalKind::Stale, message) });
        }
        Ok(ReleaseView { released: true, ..view })
    }

    fn describe_nodes(&self, subject: &ReleaseTarget) -> Vec<String> {
        let line = |(slot, attempt): &(LogicalNodeId, AttemptId)| {
            let record = self.cluster.record(slot)?.of_attempt(*attempt)?;
            let lease =
                record.stage.lease().map_or("no lease".to_owned(), |l| format!("lease {}", l.id));
            let suspicion = match (record.missing_since, record.suspect_since) {
                (Some(_), _) => ", missing from the last listing",
                (None, Some(_)) => ", exited according to the last listing",
                (None, None) => "",
            };
            Some(format!("{slot}: {}, {lease}{suspicion}", record.stage.name().word()))
        };
        self.release_inspections(subject).iter().filter_map(line).collect()
    }
}
