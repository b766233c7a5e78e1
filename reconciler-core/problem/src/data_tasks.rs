//! The failures of backups, restores and deletions whose command was no longer there to report them.

use alloc::string::ToString;

use super::{ProblemKind, survey::Survey};
use crate::{
    run_record::{DataOutcome, TaskEnd},
    time::Millis,
};

/// A command that still runs has received the outcome by then.
const CLIENT_WAIT: Millis = Millis::from_secs(10);
/// The problem ends by itself, because the user may not want to repeat the task.
const SHOWN_FOR: Millis = Millis::from_secs(24 * 60 * 60);

impl Survey<'_> {
    pub(super) fn add_data_tasks(&mut self) {
        let tasks = &self.observed.run_record().tasks;
        for task in tasks.iter().filter(|task| !task.action.is_scheduled()) {
            let Some(TaskEnd { outcome: DataOutcome::Failed(_, why), is_seen: false }) = task.end()
            else {
                continue;
            };
            let is_repeated = tasks.iter().any(|later| {
                later.number > task.number
                    && later.who.is_some()
                    && later.volume() == task.volume()
                    && later.action.is_restore() == task.action.is_restore()
            });
            if !is_repeated && (CLIENT_WAIT..SHOWN_FOR).contains(&self.now.since(task.since)) {
                self.add(ProblemKind::BackupFailed, &task.action.to_string(), None, why.as_str());
            }
        }
    }
}
