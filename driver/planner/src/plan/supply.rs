//! The images that a plan must have verified, and their verdicts.

use std::collections::BTreeMap;

use driver_protocol::{
    Refusal, RefusalCode, RefusalKind, plan::bindings::EvidenceBinding, refusal::refuse,
};
use executor_dispatch::supply::Subject;
use reconciler_core::{
    desired::ClusterShape,
    id::{GroupId, PlanHash},
    supply::{ImageVerdict, Supply, groups_to_verify},
};

use super::unchecked::Unchecked;

/// The default checks nothing.
#[derive(Clone, Debug, Default)]
pub struct SupplyCheck {
    policy: Supply,
    subjects: Vec<Subject>,
    /// In the order of `subjects`. Empty until they are verified.
    verdicts: Vec<ImageVerdict>,
}

impl SupplyCheck {
    pub fn new(base: &ClusterShape, target: &ClusterShape) -> Self {
        let groups = groups_to_verify(base, target);
        let subjects: Vec<_> = groups.flat_map(|group| Subject::of_group(target, group)).collect();
        if subjects.is_empty() {
            return Self::default();
        }
        Self { policy: target.supply().clone(), subjects, verdicts: Vec::new() }
    }

    /// Keeps only the images that their groups have in `live`, and returns the others. Under another
    /// policy it keeps none, because a policy names key files and URLs.
    pub(super) fn narrow_to(&mut self, live: &ClusterShape) -> Vec<Unchecked> {
        let has_new_policy = self.policy != *live.supply();
        self.policy = live.supply().clone();
        let is_live = |subject: &Subject| {
            let Some(group) = live.group(&subject.group) else { return false };
            Subject::of_group(live, group).into_iter().any(|mut known| {
                known.request.revision = subject.request.revision;
                known == *subject
            })
        };
        let dropped = self.subjects.extract_if(.., |subject| has_new_policy || !is_live(subject));
        dropped.map(|subject| Unchecked::Supply(subject.group)).collect()
    }

    /// True if both check the same images against the same policy.
    pub(crate) fn is_about(&self, other: &Self) -> bool {
        self.policy == other.policy && self.subjects == other.subjects
    }

    /// The input of the verifier.
    pub fn request(&self) -> (Supply, Vec<Subject>) {
        (self.policy.clone(), self.subjects.clone())
    }

    pub(crate) fn verdicts(&self) -> &[ImageVerdict] {
        &self.verdicts
    }

    /// Stores the verdicts. Refuses the plan unless each allows its image.
    pub fn verified(&mut self, verdicts: Vec<ImageVerdict>) -> Result<(), Refusal> {
        self.verdicts = verdicts;
        let refused = self.verdicts.iter().filter(|verdict| !verdict.is_allowed());
        let mut lines = refused.map(|it| format!("group {}: {}", it.group, it.summary()));
        let Some(message) = lines.next() else { return Ok(()) };
        let hint = Some("levelhead supply verify".to_owned());
        Err(Refusal {
            moved: lines.collect(),
            hint,
            ..refuse(RefusalKind::Forbidden, message).with_code(RefusalCode::SupplyCheck)
        })
    }

    /// The evidence, which the plan's hash covers.
    pub(crate) fn bindings(&self) -> Vec<EvidenceBinding> {
        let binding = |(subject, verdict): (&Subject, &ImageVerdict)| EvidenceBinding {
            provider: subject.request.provider.clone(),
            group: subject.group.clone(),
            verdict: PlanHash::of(serde_json::json!(verdict).to_string().as_bytes()),
        };
        self.subjects.iter().zip(&self.verdicts).map(binding).collect()
    }

    pub(crate) fn add_notes(&self, notes: &mut BTreeMap<GroupId, Vec<String>>) {
        for verdict in &self.verdicts {
            notes.entry(verdict.group.clone()).or_default().push(verdict.summary());
        }
    }
}
