//! Adds and removes the groups of one-off commands.
//!
//! Neither needs a plan, because no other node changes. The next pass opens a repair for the node.

use checkpoint::{model::event::Subject, store::Commit};
use driver_protocol::{Refusal, RefusalCode, RefusalKind, refusal::refuse};
use reconciler_core::{
    desired::{Claim, ClusterShape, RunNodeGroupSpec},
    id::GroupId,
    time::Timestamp,
};

use super::state::Controller;
use crate::worklist::mark_changed;

/// The part of a group's name that leaves room for `-run` and a number.
const STEM_MAX: usize = 54;

impl Controller {
    /// Adds a one-off group that is made from `of`, and returns its name.
    pub fn begin_one_off(
        &mut self,
        of: &GroupId,
        who: &str,
        now: Timestamp,
    ) -> Result<(GroupId, Commit), Refusal> {
        let declared = self.shape().group(of).filter(|group| !group.spec.is_one_off());
        let group = declared.ok_or_else(|| self.state().unknown("group", of.as_str()))?;
        self.providers.backends().check(&self.cluster)?;
        self.refuse_one_off(group)?;
        if !self.shape().trials(of).is_empty() {
            let message =
                format!("`{of}` has a matrix, and a new node would be none of its trials");
            return Err(refuse(RefusalKind::Invalid, message)
                .with_hint(format!("levelhead exec {of}-0 -- COMMAND")));
        }
        driver_planner::plan::edit::refuse_unbuilt(group)?;
        let name = self.free_name(of)?;
        let next = self.shape().with_one_off(&name, group);
        let next = next.map_err(|error| refuse(RefusalKind::Invalid, error.to_string()))?;
        self.start_driving();
        let text = format!("by {who}, which adds {name} for a one-off command");
        Ok((name, self.change_aside(next, &text, now)))
    }

    /// Removes the one-off groups for which no client waits. That includes those of earlier drivers.
    pub fn end_one_offs(
        &mut self,
        is_attended: impl Fn(&GroupId) -> bool,
        now: Timestamp,
    ) -> Option<Commit> {
        let next = self.shape().without_one_offs(&is_attended)?;
        let names = self.shape().one_offs().map(|it| &it.group).filter(|it| !is_attended(it));
        let names: Vec<_> = names.map(GroupId::as_str).collect();
        let text = format!("by the driver, which removes the one-off {}", names.join(", "));
        Some(self.change_aside(next, &text, now))
    }

    fn change_aside(&mut self, next: ClusterShape, why: &str, now: Timestamp) -> Commit {
        let (old, mut commit) = (self.shape().clone(), Commit { at: now, ..Commit::default() });
        let text = format!("change {} {why}", next.generation);
        self.recorder.record(Subject::Run, "shape", &text, now, &mut commit);
        self.desired.set_aside(next, &mut commit);
        self.schedule_resources(false, now);
        mark_changed(&mut self.cluster, self.desired.shape(), &old);
        commit
    }

    /// Names are used again, so that the logs and data of past commands do not pile up.
    fn free_name(&self, of: &GroupId) -> Result<GroupId, Refusal> {
        let stem: String = of.as_str().chars().take(STEM_MAX).collect();
        let numbers = (2..10_000).map(|number: u32| number.to_string());
        let names = [String::new()].into_iter().chain(numbers);
        let mut names = names.filter_map(|number| format!("{stem}-run{number}").parse().ok());
        let is_free = |name: &GroupId| {
            self.shape().group(name).is_none()
                && self.operations.of(name).is_none()
                && self.cluster.group(name).is_none_or(|it| it.records().next().is_none())
        };
        names.find(is_free).ok_or_else(|| refuse(RefusalKind::Busy, "too many one-off commands"))
    }

    fn refuse_one_off(&self, group: &RunNodeGroupSpec) -> Result<(), Refusal> {
        let (shape, name) = (self.shape(), &group.group);
        let refusal = |kind, message: String, hint: String| Refusal {
            hint: Some(hint),
            ..refuse(kind, message)
        };
        if shape.origin().down {
            let message = "the run is down".to_owned();
            return Err(refusal(RefusalKind::Unavailable, message, "levelhead up".to_owned()));
        }
        if let Some(expired) = shape.budget().expiry.groups.get(name) {
            let message =
                format!("group `{name}` is expired: it reached {}", expired.cause.as_str());
            let hint = "levelhead budget status".to_owned();
            let refusal = refusal(RefusalKind::Forbidden, message, hint);
            return Err(refusal.with_code(RefusalCode::Expired));
        }
        for claim in self.cluster.claims_of(shape, &group.spec) {
            let what = claim.describe();
            let (message, hint) = if matches!(claim, Claim::SlotVolume(_)) {
                let message = format!("each node of `{name}` has its own copy of {what}");
                (message + ", so a new node would have no data", format!("levelhead exec {name}"))
            } else if let Some(writer) = self.writer_of(&claim) {
                let other = &writer.group;
                let verb = if writer.spec.is_one_off() { "explain" } else { "stop" };
                let message = format!("{what} allows one writer, and `{other}` has it");
                (message, format!("levelhead {verb} {other}"))
            } else {
                continue;
            };
            return Err(refusal(RefusalKind::Forbidden, message, hint));
        }
        Ok(())
    }

    /// The group that has the single-writer volume `claim`, and is neither stopped nor completed.
    fn writer_of(&self, claim: &Claim) -> Option<&RunNodeGroupSpec> {
        let is_writer = |group: &&RunNodeGroupSpec| {
            let completed = self.cluster.group(&group.group).map_or(0, |it| it.completed());
            group.count_on() > completed
                && self.cluster.claims_of(self.shape(), &group.spec).contains(claim)
        };
        let groups = self.shape().groups().filter(|_| matches!(claim, Claim::Volume(_)));
        groups.map(AsRef::as_ref).find(is_writer)
    }
}
