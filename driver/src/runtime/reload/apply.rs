//! Reading the followed file, and applying it when its content is new (D14).

use checkpoint::{model::event::Subject, store::Commit};
use tokio::time::Instant;

use super::watched_file::{Content, WatchedConfig};
use crate::{
    controller::plan::{planner::Confirming, prerequisites::Checks},
    mailbox::message::DeferredApply,
    runtime::event_loop::EventLoop,
    view::{
        Edit, Refusal,
        requester::{Frontend, Requester},
    },
};

impl EventLoop {
    /// Reads the followed file, and applies it if its content is new.
    pub(crate) fn read_file(&mut self) {
        let Some(follow) = &self.follow else { return };
        let content = match (follow.load)() {
            Ok(content) if content.providers != follow.providers => {
                let old = &follow.providers;
                let changed =
                    content.providers.iter().filter(|(name, new)| old.get(*name) != Some(new));
                let hint = self
                    .state
                    .backends
                    .reload_hint(changed.map(|(name, _)| name), &self.state.cluster);
                Err(format!(
                    "its providers changed; a driver takes over providers only when it starts{hint}"
                ))
            }
            loaded => loaded,
        };
        let problem = match content {
            Ok(content) => self.take_content(content),
            Err(problem) => {
                self.follow.iter_mut().for_each(WatchedConfig::note_invalid);
                Some(problem)
            }
        };
        self.note_problem(problem.as_deref());
        self.publish();
    }

    /// When the followed file is to be read again, if its content is waiting out the quiet period.
    pub(crate) fn reread_at(&self) -> Option<Instant> {
        self.follow.as_ref()?.reread_at()
    }

    /// Takes over a valid content; the problem, if there is one.
    fn take_content(&mut self, content: Content) -> Option<String> {
        if self.state.file_digest.as_ref() == Some(&content.digest) {
            self.state.adopt_attempt_limits(&content.shape);
        }
        let is_new = !self.state.has_applied(&content);
        let now = self.now();
        if !is_new && let Some(commit) = self.state.record_reformatted(&content.digest, now) {
            self.submit(commit);
        }
        if !self.follow.as_mut()?.note(&content, is_new, &self.state.shape) {
            return None;
        }
        let Content { shape, digest, .. } = content;
        self.apply_file(&Edit::File { shape: Box::new(shape), digest }, Checks::default()).err()
    }

    /// Goes on with a content that waited for its images or secrets, unless the file has another by now.
    pub(crate) fn take_file_checked(&mut self, edit: &Edit, result: Result<Checks, Refusal>) {
        self.state.file_checks = self.state.file_checks.saturating_sub(1);
        let Some(follow) = self.follow.as_mut().filter(|follow| follow.still_says(edit)) else {
            return self.publish();
        };
        follow.lacks = result.is_err();
        let applied = match result {
            Ok(checks) => self.apply_file(edit, checks),
            Err(refusal) => Err(refusal.message),
        };
        self.note_problem(applied.err().as_deref());
        self.publish();
    }

    /// Plans the file's content, and confirms that plan.
    fn apply_file(&mut self, edit: &Edit, checks: Checks) -> Result<(), String> {
        let source = Requester {
            face: Frontend::File,
            who: "the desired-state file".to_owned(),
            typed: None,
        };
        let now = self.now();
        let confirming = self.state.confirm_file(edit, &source, checks, now);
        let confirmed = match confirming.map_err(|refusal| refusal.message)? {
            Confirming::Done(confirmed) => confirmed,
            Confirming::Needs(needs) => {
                self.state.file_checks += 1;
                self.ask_for(needs, DeferredApply::File(edit.clone()));
                return Ok(());
            }
        };
        if !confirmed.commit.is_empty() {
            self.submit(confirmed.commit);
        }
        self.trigger = "file";
        Ok(())
    }

    /// Keeps what is wrong with the file, and tells it once.
    fn note_problem(&mut self, problem: Option<&str>) {
        if problem.is_none() && self.state.file_checks > 0 {
            // That nothing is wrong is not known yet.
            return;
        }
        let Some(follow) = &mut self.follow else { return };
        let path = follow.path.display().to_string();
        if !follow.note_problem(problem) {
            return;
        }
        let now = self.now();
        let mut commit = Commit { at: now, ..Commit::default() };
        let problem = problem.unwrap_or_default();
        let text = format!("{path} is not applied; the last good shape stays: {problem}");
        self.state.tell(Subject::Run, "file", &text, now, &mut commit);
        self.submit(commit);
    }
}
