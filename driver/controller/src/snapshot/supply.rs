//! The latest supply-chain verdicts of a driver.

use driver_protocol::{DriftView, FactView};
use executor_dispatch::supply::Subject;
use reconciler_core::{
    drift::{DriftKind, Repair, Severity},
    id::GroupId,
    supply::ImageVerdict,
};

use super::published::Snapshot;

impl Snapshot {
    /// The driver's last verdict on each image that is wanted. Empty without a driver or a policy.
    pub fn supply(&self) -> Vec<ImageVerdict> {
        let is_wanted = |verdict: &&ImageVerdict| {
            let group = self.shape.group(&verdict.group).filter(|_| self.shape.supply().is_on());
            group.is_some_and(|group| group.count > 0 && group.revision == verdict.revision)
        };
        self.verdicts.iter().filter(is_wanted).cloned().collect()
    }

    /// The facts that `explain` adds to a node of `group`. A refusal's reasons are in its drift.
    pub(super) fn supply_facts(&self, group: &GroupId) -> Vec<FactView> {
        let wanted = self.shape.group(group).filter(|_| self.shape.supply().is_on());
        if wanted.is_none_or(|wanted| Subject::of_group(&self.shape, wanted).is_empty()) {
            return Vec::new();
        }
        let line = |verdict: ImageVerdict| {
            let is_allowed = verdict.is_allowed();
            let shown = verdict.findings.iter().filter(|it| it.passed == is_allowed);
            let checks: Vec<_> = shown.map(|it| it.check.as_str()).collect();
            let result = if is_allowed { "passed" } else { "failed" };
            format!("{} {result} the checks of {}", verdict.image, checks.join(", "))
        };
        let own = self.supply().into_iter().filter(|verdict| verdict.group == *group);
        let mut lines: Vec<_> = own.map(line).collect();
        if lines.is_empty() {
            lines.push("no current verdict; `levelhead supply verify` checks now".to_owned());
        }
        lines.into_iter().map(|text| FactView::text("supply", text)).collect()
    }

    /// A warning for each image that failed its last check.
    pub(crate) fn supply_drift(&self) -> impl Iterator<Item = DriftView> + use<> {
        self.supply().into_iter().filter(|verdict| !verdict.is_allowed()).map(|verdict| DriftView {
            subject: verdict.group.to_string(),
            kind: DriftKind::Image,
            severity: Severity::Warning,
            repair: Repair::Person,
            expected: "an allowed image".to_owned(),
            found: "a refused one at the last check".to_owned(),
            reason: verdict.summary(),
            detail: format!("desired=allowed;observed=refused {}", verdict.name()),
            way_out: None,
        })
    }
}
