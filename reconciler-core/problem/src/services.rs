//! Finds the service groups that have no ready node because something has failed, or that fail their visitors.

use alloc::{format, string::String};

use super::{ProblemKind, survey::Survey};
use crate::{
    desired::{GroupKind, ProbeKind},
    id::GroupId,
    observed::{NodeRecord, ProbeVerdict, conditions::CRASHES_MAX},
    reconcile::{ErrorComparison, ErrorVerdict, serving_without_ssh},
    time::Millis,
};

const CRASH_WINDOW: Millis = Millis::from_secs(3_600);
const START_MAX: Millis = Millis::from_secs(5 * 60);

impl Survey<'_> {
    pub(super) fn add_services(&mut self) {
        for group in self.desired.groups() {
            let name = &group.group;
            let should_serve = group.policy.kind == GroupKind::Service
                && group.count_on() > 0
                && !group.spec.is_one_off();
            if !should_serve
                || self.desired.groups_behind(name).iter().any(|group| self.serves(group))
            {
                continue;
            }
            match self.cause(name) {
                Some(cause) => {
                    self.add(ProblemKind::ServiceDown, name.as_str(), Some(name), &cause);
                }
                // Its nodes are starting, as in a deploy.
                None => self.keep(ProblemKind::ServiceDown, name.as_str()),
            }
        }
    }

    /// A node that is stable between its crashes is never put on hold, and is down too briefly to be noticed.
    pub(super) fn add_crashes(&mut self) {
        for (slot, crashes) in &self.observed.conditions().crashes {
            let name = &slot.group;
            let recent =
                crashes.times.iter().filter(|at| self.now.since(**at) < CRASH_WINDOW).count();
            let is_reported = self.reported(ProblemKind::ServiceCrashing, name.as_str()).is_some();
            let is_current = self.desired.wanted(slot).is_some_and(|group| {
                group.revision == crashes.revision && !group.power.is_off(slot.index)
            });
            if is_current && recent >= if is_reported { 1 } else { CRASHES_MAX } {
                let message = format!(
                    "{slot} is restarted again and again; see `levelhead logs {slot} --previous`"
                );
                self.add(ProblemKind::ServiceCrashing, name.as_str(), Some(name), &message);
            }
        }
    }

    pub(super) fn add_failing_releases(&mut self) {
        let origin = self.desired.origin();
        for (name, probation) in
            self.observed.run_record().probations.iter().filter(|_| !origin.down)
        {
            let errors = ErrorComparison::of(self.observed, self.desired, name);
            let (None, Some(errors)) = (self.observed.rollout(name), errors) else {
                self.keep(ProblemKind::ReleaseFailing, name.as_str());
                continue;
            };
            if errors.is_problem() {
                let good = origin.releases.list.iter().rfind(|release| {
                    release.groups.get(name).is_some_and(|step| step.to == probation.prior)
                });
                let remedy = match (origin.releases.last_of(name), good) {
                    (Some((last, _)), _) if last.refresh.is_some() => {
                        "check the variables and secrets that have changed".into()
                    }
                    (Some((_, step)), Some(good)) if step.from != Some(probation.prior) => {
                        format!("deploy a fix, or run `levelhead rollback --to {}`", good.number)
                    }
                    _ => "deploy a fix, or run `levelhead rollback`".into(),
                };
                self.add(
                    ProblemKind::ReleaseFailing,
                    name.as_str(),
                    Some(name),
                    &format!("{errors}; {remedy}"),
                );
            } else if errors.verdict == ErrorVerdict::Suspect || errors.new.requests == 0 {
                self.keep(ProblemKind::ReleaseFailing, name.as_str());
            }
        }
    }

    fn serves(&self, group: &GroupId) -> bool {
        let gateways = self.observed.gateways();
        self.observed.group(group).is_some_and(|seen| seen.ready() > 0)
            || serving_without_ssh(self.observed, group)
                .any(|node| gateways.of_node(&node.spec).is_some())
    }

    fn cause(&self, group: &GroupId) -> Option<String> {
        let seen = self.observed.group(group)?;
        if let Some(hold) = seen.hold() {
            return Some(format!("it is on hold ({})", hold.code.as_str()));
        }
        seen.records().find_map(|node| {
            Some(format!("{} {}", node.slot, trouble(node, self.is_starting(node))?))
        })
    }

    /// True for a node that is not ready yet, and has not failed. A readiness probe fails while a program
    /// starts, so that counts only outside a deploy and a wake-up, or after a long time.
    pub(super) fn is_starting(&self, node: &NodeRecord) -> bool {
        let group = &node.slot.group;
        let release = self.desired.origin().releases.last_of(group);
        let is_expected = release
            .is_some_and(|(release, _)| self.observed.result_of(release).is_none())
            || self.desired.autoscale(group).is_some()
            || node.verdict(ProbeKind::Readiness) == ProbeVerdict::Unproven;
        let is_young = node.running_since().is_none_or(|at| self.now.since(at) < START_MAX);
        !node.is_ready() && node.backoff.failures == 0 && is_expected && is_young
    }
}

fn trouble(node: &NodeRecord, is_starting: bool) -> Option<&'static str> {
    if node.outage().is_some() || !node.left_behind().is_empty() {
        Some("has lost its host")
    } else if node.hold.is_some() {
        Some("is on hold")
    } else if node.deletion.is_none() && node.is_unready() && !node.is_stopping() && !is_starting {
        Some("fails its readiness probe")
    } else if node.backoff.failures > 0 {
        Some("has failed, and is being restarted")
    } else {
        None
    }
}
