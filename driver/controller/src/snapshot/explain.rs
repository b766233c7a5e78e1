//! Explains slots by running the decider on a snapshot and reporting the inputs that it used.

use std::collections::BTreeMap;

use driver_protocol::{
    DriftView, ExplainView, FactView, NodeView, OrphanView, Refusal, RefusalKind, refusal::refuse,
    released, utc_second,
};
use reconciler_core::{
    drift::{DriftSubject, classify},
    fixture::{Catalogue, print_slot},
    id::{Fence, LogicalNodeId},
    observed::AttemptSide,
    reconcile::{Explanation, Reason},
    run::RunReconciler,
    tree::CollectTree as _,
};

use super::{
    node_view::{absent, describe_rule, nodes},
    published::Snapshot,
};

impl Snapshot {
    /// Explains a slot, or every slot of a group. Takes time proportional to the number of nodes.
    ///
    /// # Errors
    /// Fails if there is no such slot or group.
    pub fn explain(&self, subject: &str) -> Result<Vec<released::ExplainView>, released::Refusal> {
        Ok(self.explanations(subject)?.into_iter().map(Into::into).collect())
    }

    #[doc(hidden)]
    pub fn explanations(&self, subject: &str) -> Result<Vec<ExplainView>, Refusal> {
        let pass = self.decided();
        let reasons: BTreeMap<&LogicalNodeId, &Reason> =
            pass.plan.reasons.iter().map(|(slot, reason)| (slot, reason)).collect_tree();
        let is_subject = |node: &NodeView| {
            node.slot.group.as_str() == subject || node.slot.to_string() == subject
        };
        let drifts = classify(&self.cluster, &self.shape, self.fence());
        let warnings = self.warning_drift();
        let catalogue = Catalogue::of(&self.cluster, [self.shape.as_ref()]);
        let view = |node: NodeView| {
            let slot = &node.slot;
            let reason = reasons.get(slot).copied();
            let explained = pass.explain(slot, &self.cluster, &self.shape, self.at);
            let wait = pass.waits.of(slot, AttemptSide::Present);
            let line =
                reason.map_or(explained.line, |reason| describe_rule(self, &reason.rung, wait));
            let line = self.on_other_machine(slot).unwrap_or(line);
            let explained = Explanation { line, ..explained };
            let own = |subject: &DriftSubject| match subject {
                DriftSubject::Slot(of) => of == slot,
                DriftSubject::Group(_) | DriftSubject::Provider(_) => false,
            };
            let drift = drifts.iter().filter(|drift| own(&drift.subject));
            let subjects = [slot.to_string(), slot.group.to_string()];
            let warnings = warnings.iter().filter(|warning| subjects.contains(&warning.subject));
            let drift = drift.map(DriftView::from).chain(warnings.cloned()).collect();
            let text = print_slot(&self.cluster, &catalogue, self.shape.uuid, slot);
            let text = text.lines().map(str::to_owned).collect();
            let driven = self.driver.is_some();
            ExplainView { drift, text, driven, ..ExplainView::new(node, explained) }
        };
        let ribbons = self.history.ribbons();
        let found = nodes(self, &pass, &ribbons).into_iter().filter(is_subject);
        let mut found: Vec<ExplainView> = found.map(view).collect();
        let (maintenance, leases) = (self.maintenance_fact(), self.image_leases());
        for one in &mut found {
            one.facts.extend(maintenance.clone());
            one.facts.extend(super::images::image_facts(&leases, &one.node.slot.group));
            one.facts.extend(self.supply_facts(&one.node.slot.group));
            one.facts.extend(self.limit_facts(&one.node.slot.group));
        }
        let known = |orphan: &OrphanView| found.iter().any(|one| one.node.slot == orphan.slot);
        let of = |orphan: &OrphanView| {
            orphan.slot.group.as_str() == subject || orphan.slot.to_string() == subject
        };
        let strays = self.orphans().into_iter().filter(|orphan| of(orphan) && !known(orphan));
        let strays: Vec<ExplainView> = strays.map(|one| self.explain_orphan(&one)).collect();
        found.extend(strays);
        found.extend(self.explain_scaled_to_zero(subject).filter(|_| found.is_empty()));
        self.add_run_facts(&mut found);
        if found.is_empty() {
            if let Some(expired) = self.expired().find(|one| one.subject == subject) {
                let refusal = refuse(RefusalKind::Invalid, expired.line());
                return Err(Refusal { hint: expired.way_out, ..refusal });
            }
            let message = format!("there is no node or group `{subject}`");
            let hint = Some("run `levelhead status` to list them".to_owned());
            return Err(Refusal { hint, ..refuse(RefusalKind::Invalid, message) });
        }
        Ok(found)
    }

    /// Explains the first slot of a group that `autoscale` has left without nodes.
    fn explain_scaled_to_zero(&self, subject: &str) -> Option<ExplainView> {
        let expired = &self.shape.budget().expiry.groups;
        let group = subject.parse().ok().filter(|group| !expired.contains_key(group))?;
        self.shape.autoscale(&group)?;
        let (slot, line) = (LogicalNodeId::new(group, 0), "scaled to zero".to_owned());
        let node = absent(self, &slot, String::new());
        let explained = Explanation {
            slot,
            rung: "steady",
            line,
            facts: Vec::new(),
            blockers: Vec::new(),
            due: None,
        };
        Some(ExplainView { driven: self.driver.is_some(), ..ExplainView::new(node, explained) })
    }

    /// Names the rules for the whole run that act on each of the slots.
    fn add_run_facts(&self, views: &mut [ExplainView]) {
        // Without a driver, the fence of the next one counts, which is above that of any lease.
        let fence = self.fence().unwrap_or(Fence::new(u64::MAX));
        let run = RunReconciler::new(&self.cluster, &self.shape, &self.ledger, fence);
        for view in views {
            let facts = run.explain(&view.node.slot).into_iter();
            view.facts.extend(facts.map(|(rule, text)| FactView::text(rule, text.to_string())));
            for scaling in self.shape.scalings(&view.node.slot.group) {
                view.facts.push(FactView::text(
                    "scaled",
                    format!("{}: {scaling}", utc_second(scaling.at)),
                ));
            }
        }
    }
}
