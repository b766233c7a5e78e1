//! The controller's share of maintenance windows: it refuses commands, defers the config file, and
//! journals overrides. The driver's own changes take neither path.

use checkpoint::{model::event::Subject, store::Commit};
use driver_calendar::Calendar;
use driver_protocol::{Change, Edit, OutsideWindow, Refusal, RefusalKind, refusal::refuse};
use reconciler_core::{
    desired::{DeferredFile, Disruption},
    time::Timestamp,
};

use super::state::Controller;

impl Controller {
    /// The reason that `change` may not begin now. An invalid change is left to the planner.
    fn outside_window(&self, change: &Change, now: Timestamp) -> Option<OutsideWindow> {
        self.shape().run_settings().maintenance.as_ref()?;
        let target = self.state().target(change).ok()?;
        self.state().outside_window(change, &target, now)
    }

    /// Refuses a command outside its window, unless it has an override. Returns the event that
    /// records the use of one.
    pub fn admit(
        &self,
        change: &Change,
        who: &str,
        now: Timestamp,
    ) -> Result<Option<String>, Refusal> {
        let reason = change.override_maintenance.as_deref().map(str::trim);
        if reason == Some("") {
            return Err(refuse(RefusalKind::Invalid, "a maintenance override needs a reason"));
        }
        let Some(outside) = self.outside_window(change, now) else { return Ok(None) };
        let reason = reason.ok_or_else(|| Refusal::from(&outside))?;
        let (kinds, from) = (Disruption::list(&outside.kinds), self.shape().generation);
        Ok(Some(format!("overridden by {who} after change {from} ({kinds}): {reason}")))
    }

    /// Adds the override and the cancellation of a confirmed command to its commit.
    pub(super) fn record_maintenance(
        &mut self,
        change: &Change,
        who: &str,
        overridden: Option<&str>,
        commit: &mut Commit,
    ) {
        if let Some(text) = overridden {
            self.recorder.record(Subject::Run, "maintenance", text, commit.at, commit);
        }
        // After `down`, the file would bring the run up again when the window opens.
        let cancels = matches!(change.edit, Edit::Down | Edit::CancelDeferred);
        let waiting = self.desired.deferred().filter(|it| cancels && !it.cancelled);
        let Some(mut deferred) = waiting.cloned() else { return };
        deferred.cancelled = true;
        self.desired.set_deferred(Some(deferred), commit);
        let text = format!("the deferred change of the config file was cancelled by {who}");
        self.recorder.record(Subject::Run, "maintenance", &text, commit.at, commit);
    }

    /// Defers the config file if no window allows it now. The commit is empty if that is already
    /// recorded.
    pub(super) fn defer_file(&mut self, edit: &Edit, now: Timestamp) -> Option<Commit> {
        let Edit::File { digest, .. } = edit else { return None };
        let outside = self.outside_window(&edit.clone().into(), now)?;
        let mut commit = Commit { at: now, ..Commit::default() };
        let known = self.desired.deferred().filter(|known| known.digest == *digest);
        let since = known.map(|known| known.since);
        let mut deferred = DeferredFile::default();
        deferred.digest.clone_from(digest);
        (deferred.since, deferred.kinds) = (since.unwrap_or(now), outside.kinds);
        if known != Some(&deferred) {
            self.desired.set_deferred(Some(deferred), &mut commit);
        }
        if since.is_none() {
            let text = format!("deferred the config file: {}", outside.summary);
            self.recorder.record(Subject::Run, "maintenance", &text, now, &mut commit);
        }
        Some(commit)
    }

    /// Forgets a deferred change if the file has other content by now, which has `digest`.
    /// `is_lost` is true if that is because of a takeover, and not because of an edit.
    pub fn withdraw_deferred(
        &mut self,
        digest: &str,
        is_lost: bool,
        now: Timestamp,
    ) -> Option<Commit> {
        self.desired.deferred().filter(|deferred| deferred.digest != digest)?;
        let mut commit = Commit { at: now, ..Commit::default() };
        self.desired.set_deferred(None, &mut commit);
        if is_lost {
            let text = "dropped the deferred change, because the leader's copy of the config file \
                        does not have it; make the edit there too";
            self.recorder.record(Subject::Run, "maintenance", text, now, &mut commit);
        }
        Some(commit)
    }

    /// True if the deferred change was cancelled.
    pub fn is_file_cancelled(&self) -> bool {
        self.desired.deferred().is_some_and(|deferred| deferred.cancelled)
    }

    /// When a window next allows the deferred change.
    pub fn deferred_until(&self, now: Timestamp) -> Option<Timestamp> {
        let kinds = &self.desired.deferred()?.kinds;
        Calendar::of(self.shape(), now)?.schedule.first_allowing(kinds)
    }
}
