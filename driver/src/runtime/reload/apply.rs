//! Reads the watched config file, and applies it when its content has changed.

use std::path::Path;

use tokio::time::Instant;

use super::watched_file::WatchedConfig;
use crate::{
    backend::ProviderGuards,
    controller::{
        Confirming,
        desired::{Desired, FileChange},
        plan::prerequisites::Checks,
    },
    mailbox::message::DeferredApply,
    options::{ConfigWatch, Content, Options},
    runtime::{context::Context, requests::handlers::check_prerequisite},
    view::{
        Edit, FileView, Refusal,
        requester::{Frontend, Requester},
    },
};

/// Reloads the config file. Does nothing if the driver watches none.
pub(crate) struct Reload {
    file: Option<WatchedConfig>,
    /// True if the file must be read in the next step.
    requested: bool,
    /// True if the content lacked an image or a secret. It is retried after the next listing.
    lacks_prerequisite: bool,
    /// The number of contents that wait for their images or secrets.
    open_checks: usize,
}

impl Reload {
    pub(crate) fn new(options: &Options) -> Self {
        let watched =
            |it: ConfigWatch| WatchedConfig::new(it.path, it.load, options.providers.clone());
        Self {
            file: options.follow.clone().map(watched),
            requested: false,
            lacks_prerequisite: false,
            open_checks: 0,
        }
    }

    pub(crate) fn path(&self) -> Option<&Path> {
        self.file.as_ref().map(WatchedConfig::path)
    }

    pub(crate) fn view(&self, desired: &Desired) -> Option<FileView> {
        Some(self.file.as_ref()?.view(desired.shape(), desired.file_digest()))
    }

    /// When to read the file again, if its content is waiting out the quiet period.
    pub(crate) fn reread_at(&self) -> Option<Instant> {
        self.file.as_ref()?.reread_at()
    }

    /// True while new content waits for its images or secrets.
    pub(crate) const fn is_checking(&self) -> bool {
        self.open_checks > 0
    }

    /// True while new content is about to be applied.
    pub(crate) fn is_pending(&self) -> bool {
        self.is_checking() || self.reread_at().is_some()
    }

    /// Makes the next step read the file.
    pub(crate) const fn request(&mut self) {
        self.requested = true;
    }

    /// Retries content that was refused for a reason that a new listing may have removed.
    pub(crate) fn note_listing(&mut self, backends: &ProviderGuards) {
        self.requested |= backends.reload_is_due();
        self.requested |= std::mem::take(&mut self.lacks_prerequisite);
    }

    /// Records that an operator confirmed `edit`.
    pub(crate) fn note_confirmed(&mut self, edit: &Edit) {
        self.lacks_prerequisite = false;
        if let Some(file) = &mut self.file {
            file.note_confirmed(edit);
        }
    }

    /// Reads the file if that is due, and applies new content. Returns true if it was read.
    pub(crate) fn poll(&mut self, cx: &mut Context) -> bool {
        let is_quiet = self.reread_at().is_some_and(|at| at <= Instant::now());
        let is_due = std::mem::take(&mut self.requested) || is_quiet;
        let Some(file) = self.file.as_mut().filter(|_| is_due) else { return false };
        let problem = match file.load(&cx.controller) {
            Ok(content) => self.handle_content(cx, content).err(),
            Err(problem) => {
                file.note_invalid();
                Some(problem)
            }
        };
        self.report_problem(cx, problem.as_deref());
        true
    }

    /// Continues with content that waited for its images or secrets, unless the file has changed.
    pub(crate) fn handle_checked(
        &mut self,
        cx: &mut Context,
        edit: &Edit,
        result: Result<Checks, Refusal>,
    ) {
        self.open_checks = self.open_checks.saturating_sub(1);
        if !self.file.as_ref().is_some_and(|file| file.has_content(edit)) {
            return;
        }
        self.lacks_prerequisite = result.is_err();
        let applied = result
            .map_err(|refusal| refusal.message)
            .and_then(|checks| self.apply(cx, edit, checks));
        self.report_problem(cx, applied.err().as_deref());
    }

    fn handle_content(&mut self, cx: &mut Context, content: Content) -> Result<(), String> {
        let change = cx.controller.compare_file(&content.shape, &content.digest, cx.now());
        let is_new = matches!(change, FileChange::Changed);
        if let FileChange::Reformatted(commit) = change {
            cx.submit(*commit);
        }
        let live = cx.controller.shape();
        if !self.file.as_mut().is_some_and(|file| file.note(&content, is_new, live)) {
            return Ok(());
        }
        let Content { shape, digest, .. } = content;
        self.apply(cx, &Edit::File { shape: Box::new(shape), digest }, Checks::default())
    }

    /// Plans the file's content and confirms that plan.
    fn apply(&mut self, cx: &mut Context, edit: &Edit, checks: Checks) -> Result<(), String> {
        let source =
            Requester { face: Frontend::File, who: "the config file".to_owned(), typed: None };
        let confirming = cx.controller.confirm_file(edit, &source, checks, cx.now());
        match confirming.map_err(|refusal| refusal.message)? {
            Confirming::Needs(missing) => {
                self.open_checks += 1;
                check_prerequisite(cx, missing, DeferredApply::File(edit.clone()));
            }
            Confirming::Done(confirmed) => {
                if !confirmed.commit.is_empty() {
                    cx.submit(confirmed.commit);
                }
                cx.facts.set_trigger("file");
            }
        }
        Ok(())
    }

    /// Stores the file's current problem, and records an event if it is a new one.
    fn report_problem(&mut self, cx: &mut Context, problem: Option<&str>) {
        if problem.is_none() && self.is_checking() {
            // The open check may still fail.
            return;
        }
        let Some(file) = &mut self.file else { return };
        if file.note_problem(problem) {
            let (path, problem) = (file.path().display(), problem.unwrap_or_default());
            let text = format!(
                "{path} was not applied, and the previous config stays in effect: {problem}"
            );
            let commit = cx.controller.record_event("file", &text, cx.now());
            cx.submit(commit);
        }
    }
}
