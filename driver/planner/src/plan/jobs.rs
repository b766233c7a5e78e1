//! The target shape of the edit that runs jobs.

use std::collections::{BTreeMap, BTreeSet};

use driver_protocol::{Refusal, RefusalKind, refusal::refuse};
use reconciler_core::{
    desired::{ClusterShape, Firings, GroupKind, Overlap, RunNodeGroupSpec, Scheduled},
    id::GroupId,
    reconcile::held_dependency,
    tree::CollectTree as _,
};

use crate::state::StateRef;

impl StateRef<'_> {
    /// The live shape with each of the named jobs set to run again.
    pub(super) fn run_again(&self, groups: &[GroupId]) -> Result<ClusterShape, Refusal> {
        self.all_known(groups)?;
        let (mut shape, mut powers) = (ClusterShape::clone(self.shape), BTreeMap::new());
        for name in groups.iter().collect_tree::<BTreeSet<_>>() {
            let Some(spec) = self.shape.group(name) else { continue };
            self.check_runnable(spec)?;
            let held = held_dependency(self.cluster, self.shape, name);
            if let Some(held) = held.filter(|held| !groups.contains(held)) {
                let message = format!("`{name}` would wait for `{held}`, which is on hold");
                let hint = format!("deploy a fix, or retry it with `levelhead release {held}`");
                return Err(refuse(RefusalKind::Forbidden, message).with_hint(hint));
            }
            // A scheduled job ignores its round, but a request needs a generation of its own.
            powers.insert(name.clone(), spec.power.restarted());
            if self.shape.schedule(name).is_some() {
                let job = Scheduled::Job(name.clone());
                let so_far = self.cluster.firings(self.shape, &job).cloned();
                shape = shape.with_firings(&job, so_far).with_run_requested(name);
            }
        }
        Ok(shape.with_power(powers))
    }

    /// Refuses a group of which a request would run nothing.
    fn check_runnable(&self, spec: &RunNodeGroupSpec) -> Result<(), Refusal> {
        let name = &spec.group;
        let skips = self.shape.schedule(name).is_some_and(|it| it.overlap == Overlap::Skip);
        let firings = self.cluster.firings(self.shape, &Scheduled::Job(name.clone()));
        if spec.power.is_all_off() || (spec.count > 0 && spec.count_on() == 0) {
            let hint = format!("run `levelhead start {name}` first");
            Err(invalid(format!("group `{name}` is stopped"), hint))
        } else if spec.policy.kind != GroupKind::Job {
            let hint = format!("to restart a service, run `levelhead restart {name}`");
            Err(invalid(format!("group `{name}` is not a job"), hint))
        } else if self.shape.origin().down {
            Err(invalid("the run is down".to_owned(), "run `levelhead up` first".to_owned()))
        } else if spec.count == 0 {
            let hint = format!(
                "for a job that runs only on request, set `count = 1` and `schedule = \"manual\"` \
                 in [group.{name}], and run `levelhead up`"
            );
            Err(invalid(format!("job `{name}` has a count of 0, so it has no node to run"), hint))
        } else if let Some(run) = firings.and_then(Firings::open).filter(|_| skips) {
            let message = format!("run {} of job `{name}` is still in progress", run.number);
            let hint = format!("wait for it, or end it with `levelhead stop {name}`");
            Err(Refusal { hint: Some(hint), ..refuse(RefusalKind::Forbidden, message) })
        } else {
            Ok(())
        }
    }

    pub(super) fn refuse_scaled_matrix(
        &self,
        counts: &BTreeMap<GroupId, u32>,
    ) -> Result<(), Refusal> {
        for (name, count) in counts {
            let trials = self.shape.trials(name).len();
            if trials > 0 && ![0, trials].contains(&(*count as usize)) {
                let message =
                    format!("`{name}` has one node for each of the {trials} trials of its matrix");
                return Err(invalid(
                    message,
                    "change `matrix` or `at_once`, and run `levelhead up`".to_owned(),
                ));
            }
        }
        Ok(())
    }

    /// Refuses to restart a scheduled job, which would do nothing.
    pub(super) fn refuse_scheduled_restart(&self, name: &GroupId) -> Result<(), Refusal> {
        self.shape.schedule(name).map_or(Ok(()), |_| {
            let message = format!("job `{name}` has a schedule, so it cannot be restarted");
            Err(invalid(message, format!("levelhead run {name}")))
        })
    }
}

fn invalid(message: String, hint: String) -> Refusal {
    Refusal { hint: Some(hint), ..refuse(RefusalKind::Invalid, message) }
}
