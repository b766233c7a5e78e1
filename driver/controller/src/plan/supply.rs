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
