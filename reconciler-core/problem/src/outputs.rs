//! The problems of jobs whose outputs do not come home safely, and of machines that nothing uses.

use alloc::{format, string::ToString as _};

use super::{ProblemKind, survey::Survey};
use crate::job::{self, FetchWarning};
use reconciler_model::job::chores::{idle_until, wasted_from};

impl Survey<'_> {
    pub(super) fn add_idle_machines(&mut self) {
        for record in job::concerned(self.observed) {
            let Some(since) = wasted_from(record, self.desired) else { continue };
            let slot = &record.slot;
            let why = match record.job().and_then(|job| job.stop_failure.as_ref()) {
                Some(failure) => format!("its provider has failed to stop it: {failure}"),
                None if since <= self.now && idle_until(record, self.desired).is_none() => {
                    "its provider cannot stop it".to_string()
                }
                None => continue,
            };
            let is_alone = self.desired.group(&slot.group).is_none_or(|group| group.count <= 1);
            let step = if is_alone {
                format!(
                    "save what you need with `levelhead cp`, and run `levelhead scale {}=0`",
                    slot.group
                )
            } else {
                format!(
                    "give it work with `levelhead start {slot}`, or save what you need with `levelhead cp` and lower the count"
                )
            };
            self.add(
                ProblemKind::MachineIdle,
                &slot.to_string(),
                Some(&slot.group),
                &format!("{why}; {step}"),
            );
        }
    }

    pub(super) fn add_outputs(&mut self) {
        for record in job::concerned(self.observed).filter(|record| record.has_unfetched_outputs())
        {
            let message = match record.job().and_then(|job| job.warning.as_ref()) {
                Some(FetchWarning::NoWholeState(file)) => format!(
                    "three fetches have skipped {file}, because it keeps changing or looks unfinished, so a replacement would not get it; save less often, or under a new name each time"
                ),
                Some(FetchWarning::DiskFills { surplus, free }) => format!(
                    "its results keep {} MiB that the job has deleted, and their disk has {} MiB free; set `outputs.mirror = true`, or delete old checkpoints",
                    surplus >> 20,
                    free >> 20
                ),
                Some(FetchWarning::HeldBack(_)) | None => continue,
            };
            let slot = &record.slot;
            self.add(ProblemKind::OutputsAtRisk, &slot.to_string(), Some(&slot.group), &message);
        }
    }
}
