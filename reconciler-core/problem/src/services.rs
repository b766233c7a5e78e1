//! Finds the service groups that have no ready node because something has failed, or that fail their visitors.

use alloc::{
    format,
    string::{String, ToString as _},
};
use core::fmt::Display;

use super::{Problem, ProblemKind, survey::Survey};
use crate::{
    desired::{
        GroupKind, ProbeKind, RunNodeGroupSpec,
        settings::releases::{Kind, Outcome, Refresh},
    },
    hold::HoldCode,
    id::{GroupId, RevisionDigest},
    observed::{NodeRecord, ProbeVerdict, conditions::CRASHES_MAX},
    reconcile::{ErrorComparison, ErrorVerdict, serving_without_ssh},
    redact::Redacted,
    time::Millis,
};

const CRASH_WINDOW: Millis = Millis::from_secs(3_600);
/// The time after a release in which crashes are blamed on it, and for which each one counts.
const SOON: Millis = Millis::from_secs(30 * 60);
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
        for group in self.desired.groups() {
            let name = &group.group;
            let probation = self.observed.run_record().probations.get(name);
            // The end of the next update decides.
            if self.observed.rollout(name).is_some() {
                self.keep_failing_release(group);
                continue;
            }

            let errors =
                probation.and_then(|_| ErrorComparison::of(self.observed, self.desired, name));
            let message = match errors {
                Some(errors) if errors.verdict == ErrorVerdict::Worse => {
                    self.blame(name, &errors, probation.map(|probation| probation.prior))
                }
                _ if self.dies_since_release(group) => {
                    let logs =
                        format!("its nodes keep dying, see `levelhead logs {name} --previous`");
                    self.blame(name, &logs, None)
                }
                Some(errors)
                    if errors.verdict == ErrorVerdict::Suspect || errors.new.requests == 0 =>
                {
                    self.keep_failing_release(group);
                    continue;
                }
                Some(_) | None => continue,
            };
            self.push(Problem {
                kind: ProblemKind::ReleaseFailing,
                subject: name.to_string(),
                group: Some(name.clone()),
                message: Redacted::new(&message),
                failing_revision: Some(group.revision),
            });
        }
    }

    /// Keeps the reported problem of `group`, without blaming a later revision for it.
    fn keep_failing_release(&mut self, group: &RunNodeGroupSpec) {
        let Some(known) = self.reported(ProblemKind::ReleaseFailing, group.group.as_str()) else {
            return;
        };
        let failing_revision = known.failing_revision.filter(|failed| *failed == group.revision);
        self.push(Problem { failing_revision, ..known.clone() });
    }

    /// True if a node has died twice soon after a deploy, or is on hold for that. An update watches its
    /// nodes only for seconds, and a worker may load for longer before it needs a bad value.
    fn dies_since_release(&self, group: &RunNodeGroupSpec) -> bool {
        let name = &group.group;
        let Some((release, step)) = self.desired.origin().releases.last_of(name) else {
            return false;
        };
        let is_reported = self.reported(ProblemKind::ReleaseFailing, name.as_str()).is_some();
        let is_soon = is_reported || self.now.since(release.at) < SOON;
        let is_undoable = release.kind == Kind::Deploy && step.from.is_some();
        if group.policy.kind != GroupKind::Service || !is_soon || !is_undoable {
            return false;
        }

        let nodes = self.observed.group(name).into_iter().flat_map(|seen| seen.records());
        nodes.filter(|node| node.revision == group.revision).any(|node| {
            // A lost host and a stopped node say nothing about the release.
            if node.outage().is_some() || group.power.is_off(node.slot.index) {
                return false;
            }
            // Nor does one that could not be started, such as for a secret that its server has lost.
            if node.hold.as_ref().is_some_and(|hold| hold.code == HoldCode::Refused) {
                return false;
            }

            let crashes = self.observed.conditions().crashes.get(&node.slot);
            let times = crashes.iter().filter(|known| known.revision == group.revision);
            let recent =
                times.flat_map(|known| &known.own_times).filter(|at| self.now.since(**at) < SOON);

            let in_a_row = node.crashes_in_a_row();
            let is_down = in_a_row > 0 && (is_reported || node.hold.is_some());
            is_down || in_a_row > 1 || recent.count() > 1
        })
    }

    /// Names the last release of `group`, its `fault`, and the command that returns to the revision `good`.
    /// An alert repeats this, so it has no output of a node and no path of a visitor.
    fn blame(&self, group: &GroupId, fault: &dyn Display, good: Option<RevisionDigest>) -> String {
        let releases = &self.desired.origin().releases;
        let Some((last, step)) = releases.last_of(group) else { return fault.to_string() };
        let earlier = releases
            .list
            .iter()
            .rfind(|release| release.groups.get(group).is_some_and(|step| Some(step.to) == good));

        let has_good_code =
            earlier.is_some_and(|good| releases.code_at(group, good.number) == step.code);
        if good == Some(step.to) || (has_good_code && last.kind != Kind::Deploy) {
            let number = last.restores.unwrap_or(last.number);
            return format!(
                "in release {number}, {fault}; this code has worked before, so check the last migration and the variables, and deploy a fix"
            );
        }

        // Every other rollback would keep a value that has been set since.
        let since = earlier.map_or(&[][..], |good| releases.split_after(good.number).1);
        let has_new_value = since.iter().any(|later| {
            later.refresh == Some(Refresh::Variables)
                && later.groups.contains_key(group)
                && self.observed.result_of(later) == Some(Outcome::Deployed)
        });
        let refresh = if has_new_value { Some(Refresh::Variables) } else { last.refresh };

        let remedy = match (refresh, earlier) {
            (Some(Refresh::Variables), _) => {
                "run `levelhead rollback --env`, or `levelhead rollback` if the code is at fault".into()
            }
            (Some(Refresh::Restart), _) => {
                "check the secrets that have changed, or run `levelhead rollback` if the code is at fault".into()
            }
            (None, Some(earlier)) if step.from != good => {
                format!("deploy a fix, or run `levelhead rollback --to {}`", earlier.number)
            }
            // A plain rollback would undo the later release of another group.
            (None, _)
                if releases.list.last().is_some_and(|newest| newest.number != last.number) =>
            {
                format!("deploy a fix, or run `levelhead rollback {group}`")
            }
            (None, _) => "deploy a fix, or run `levelhead rollback`".into(),
        };
        format!("in release {}, {fault}; {remedy}", last.number)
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
