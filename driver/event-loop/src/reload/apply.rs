//! Reads the watched config file, and applies it when its content has changed.

use std::{collections::BTreeMap, path::PathBuf};

use checkpoint::{etcd, etcd::Location};
use driver_config::Inputs;
use driver_controller::{
    Confirming,
    backend::ProviderGuards,
    options::{ConfigWatch, Content, Options},
};
use driver_mailbox::message::DeferredApply;
use driver_planner::{
    desired::{Desired, FileChange},
    plan::prerequisites::Checks,
};
use driver_protocol::{
    Edit, FileView, Refusal, RefusalCode,
    requester::{Frontend, Requester},
};
use driver_sections::{ProviderDecl, ProviderRegistry};
use reconciler_core::{id::ProviderName, time::Timestamp};
use tokio::{sync::watch, time::Instant};

use super::{
    copy::{BEHIND, FileCopy},
    loader::Loader,
    obstacle::Obstacle,
    watched_file::{Problem, WatchedConfig},
};
use crate::{context::Context, preparations::Preparations, requests::handlers::check_prerequisite};

/// The contents of the file that a driver may apply without a confirmation.
#[derive(Clone, Copy)]
enum Unasked {
    Any,
    /// Only the one that starts a new run.
    First,
    None,
}

/// Reloads the config file. Does nothing if the driver watches none.
#[expect(clippy::struct_excessive_bools, reason = "the conditions are independent")]
pub(crate) struct Reload {
    file: Option<WatchedConfig>,
    /// Set if the run has drivers on several machines.
    copy: Option<FileCopy>,
    /// True if the file must be read in the next step.
    requested: bool,
    /// True if an `up` has changed the inputs, and the file was not read with them yet.
    has_new_inputs: bool,
    /// The providers that the driver was started with, and their factories.
    providers: (BTreeMap<ProviderName, ProviderDecl>, ProviderRegistry),
    /// New content, until the event loop begins the listings that it needs.
    unobserved: Option<Edit>,
    /// True if the content lacked an image, a secret or a listing. It is retried after the next listing.
    lacks_prerequisite: bool,
    /// The content is tried again when this has ended.
    obstacle: Option<Obstacle>,
    /// The number of contents that wait for their listings, images or secrets.
    open_checks: usize,
    /// True until a waiting driver gets its first confirmation.
    is_waiting: bool,
    unasked: Unasked,
    /// When a maintenance window opens for the content that was deferred.
    window_at: Option<Timestamp>,
    state_dir: PathBuf,
}

impl Reload {
    pub(crate) fn new(options: &Options) -> Self {
        let watched = |it: ConfigWatch| {
            WatchedConfig::new(it.path, Loader::Custom(it.load), options.providers.clone())
        };
        Self {
            file: options.follow.clone().map(watched),
            copy: FileCopy::of(options.paths.dir()),
            requested: false,
            has_new_inputs: false,
            providers: (options.providers.clone(), options.catalogue.clone()),
            unobserved: None,
            lacks_prerequisite: false,
            open_checks: 0,
            obstacle: None,
            window_at: None,
            unasked: Unasked::Any,
            state_dir: options.paths.dir().to_owned(),
            is_waiting: options.begin == driver_controller::options::StartMode::Waiting
                && options.follow.is_none(),
        }
    }

    /// Watches the cluster file at `path`, starting with `inputs`.
    pub(crate) fn watch(&mut self, path: PathBuf, inputs: Inputs) {
        let (declared, registry) = self.providers.clone();
        let location = etcd::location(&self.state_dir).unwrap_or(Location::Nowhere);
        let loader = Loader::Inputs(inputs, registry, location);
        self.file = Some(WatchedConfig::new(path, loader, declared));
    }

    /// See `Driver::asking_before_reloads`.
    pub(crate) const fn ask_first(&mut self) {
        self.unasked = if self.is_waiting { Unasked::None } else { Unasked::First };
    }

    /// See `Driver::following_only_if_auto`.
    pub(crate) const fn follow_only_if_auto(&mut self) {
        if let Some(file) = &mut self.file {
            file.follow_only_if_auto();
        }
    }

    /// The reason that the last content was refused.
    #[cfg(feature = "sim")]
    pub(crate) fn problem(&self) -> Option<&str> {
        self.file.as_ref()?.problem()
    }

    /// The paths to watch, which change with the file's content.
    pub(crate) fn files(&self) -> Option<watch::Receiver<Vec<PathBuf>>> {
        self.file.as_ref().map(WatchedConfig::files)
    }

    pub(crate) fn view(&mut self, desired: &Desired) -> Option<FileView> {
        Some(self.file.as_mut()?.view(desired.shape(), desired.file_digest()))
    }

    /// When to read the file again, if its content is waiting out the quiet period.
    pub(crate) fn reread_at(&self) -> Option<Instant> {
        self.file.as_ref()?.reread_at()
    }

    /// When to read the file again because a maintenance window opens.
    pub(crate) fn window_opens(&self, now: Timestamp) -> Option<Instant> {
        let wait = std::time::Duration::from_millis(self.window_at?.since(now).get());
        Instant::now().checked_add(wait)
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
        self.requested |= self.file.as_ref().is_some_and(WatchedConfig::may_lack_a_file);
    }

    /// Records that an operator confirmed `edit`.
    pub(crate) fn note_confirmed(&mut self, edit: &Edit) {
        if let (Some(copy), Edit::File { shape, digest }) = (&mut self.copy, edit) {
            copy.publish(digest, &self.providers.0);
            // A driver that waits was started by the command that sent this file.
            if self.is_waiting {
                copy.note_match(digest, shape);
            }
        }
        (self.lacks_prerequisite, self.is_waiting) = (false, false);
        // An edit that has waited for the deploy which `down` ends must not bring the run back.
        if *edit == Edit::Down {
            self.obstacle = None;
        }
        self.window_at.take_if(|_| matches!(edit, Edit::File { .. }));
        if let Some(file) = &mut self.file {
            self.has_new_inputs |= file.note_confirmed(edit);
        }
    }

    /// Reads the file if that is due, and applies new content. Returns true if it was read.
    pub(crate) fn poll(&mut self, cx: &mut Context) -> bool {
        if self.is_waiting {
            return false;
        }
        self.requested |= self.window_at.take_if(|at| *at <= cx.now()).is_some();
        if self.obstacle.is_some_and(|obstacle| !obstacle.is_present(cx)) {
            self.obstacle = None;
            self.requested = true;
        }
        let was_read = self.read_if_due(cx);
        if let (Some(copy), Some(applied)) = (&mut self.copy, cx.controller.desired().file_digest())
        {
            copy.publish(applied, &self.providers.0);
            if let Some(shape) = self.file.as_ref().and_then(|file| file.shape_of(applied)) {
                copy.note_match(applied, shape);
            }
        }
        was_read
    }

    fn read_if_due(&mut self, cx: &mut Context) -> bool {
        let is_quiet = self.reread_at().is_some_and(|at| at <= Instant::now());
        let is_due = std::mem::take(&mut self.requested) || is_quiet;
        let is_read = std::mem::take(&mut self.has_new_inputs) || is_due;
        let Some(file) = self.file.as_mut().filter(|_| is_read) else { return false };
        let applied = cx.controller.desired().file_digest();
        let may_be_older = self.copy.as_ref().is_some_and(|copy| copy.may_be_older(applied));
        if may_be_older {
            file.adopt_inputs(cx.controller.shape().origin());
        }
        let loaded = file.load(&cx.controller, may_be_older.then_some(BEHIND));
        // An `up` may have come from another file, and this one must not undo it unless it changes.
        if !is_due && !loaded.as_ref().is_ok_and(|it| Some(it.digest.as_str()) == applied) {
            return false;
        }
        let problem = match loaded {
            Ok(content) => self.handle_content(cx, content).err().map(Problem::from),
            Err(problem) => {
                file.note_invalid();
                Some(problem)
            }
        };
        self.report_problem(cx, problem.as_ref());
        true
    }

    /// Continues with content that waited for its images or secrets, unless the file has changed.
    pub(crate) fn handle_checked(
        &mut self,
        cx: &mut Context,
        edit: &Edit,
        result: Result<Checks, Refusal>,
        release: Option<u64>,
    ) {
        self.open_checks = self.open_checks.saturating_sub(1);
        let is_current = self.file.as_ref().is_some_and(|file| file.has_content(edit));
        if !is_current || cx.controller.is_file_cancelled() {
            return Preparations::end(cx, release, None);
        }
        // A setup can take minutes on every host, so only a new save or `up` repeats a failed one.
        self.lacks_prerequisite = result.is_err() && release.is_none();
        let applied = result
            .map_err(|refusal| refusal.message)
            .and_then(|checks| self.apply(cx, edit, checks));
        self.report_problem(cx, applied.err().map(Problem::from).as_ref());
    }

    fn handle_content(&mut self, cx: &mut Context, mut content: Content) -> Result<(), String> {
        content.auto &= match self.unasked {
            Unasked::Any => true,
            Unasked::First => cx.controller.shape().is_blank(),
            Unasked::None => false,
        };

        let change = cx.controller.compare_file(&content.shape, &content.digest, cx.now());
        let is_new = matches!(change, FileChange::Changed);
        if let FileChange::Reformatted(commit) = change {
            cx.submit(*commit);
        }
        let is_inherited = self.copy.as_mut().is_some_and(|it| it.is_inherited(&content.digest));
        let applied = cx.controller.desired().file_digest();
        let is_behind =
            self.copy.as_mut().is_some_and(|it| it.is_behind(&content.shape, is_new, applied));
        // Copies may differ by a comment, so only an edit under this driver ends a cancellation.
        if !(is_inherited && cx.controller.is_file_cancelled()) {
            let is_lost = is_inherited && (is_behind || !is_new);
            if let Some(commit) =
                cx.controller.withdraw_deferred(&content.digest, is_lost, cx.now())
            {
                self.window_at = None;
                cx.submit(commit);
            }
        }
        if is_behind {
            if let Some(file) = &mut self.file {
                file.note(&content, false, cx.controller.shape());
            }
            return Err(BEHIND.to_owned());
        }
        let (live, is_new) = (cx.controller.shape(), is_new && !cx.controller.is_file_cancelled());
        if !self.file.as_mut().is_some_and(|file| file.note(&content, is_new, live)) {
            return Ok(());
        }
        let Content { shape, digest, .. } = content;
        self.unobserved = Some(Edit::File { shape: Box::new(shape), digest });
        self.open_checks += 1;
        Ok(())
    }

    /// Takes the content that [`Self::poll`] has found. Pass it to [`Self::handle_observed`] once its
    /// providers are listed.
    pub(crate) const fn take_unobserved(&mut self) -> Option<Edit> {
        self.unobserved.take()
    }

    /// Continues with content that waited for its listings, unless the file has changed.
    pub(crate) fn handle_observed(&mut self, cx: &mut Context, edit: &Edit) {
        self.handle_checked(cx, edit, Ok(Checks::default()), None);
    }

    /// Plans the file's content and confirms that plan.
    fn apply(&mut self, cx: &mut Context, edit: &Edit, checks: Checks) -> Result<(), String> {
        let source =
            Requester { face: Frontend::File, who: "the config file".to_owned(), typed: None };
        let now = cx.now();
        let release = Preparations::release_of(cx, &checks);
        let confirming =
            cx.controller.confirm_file(edit, &source, checks, now).map_err(|refusal| {
                self.obstacle = Obstacle::of(&refusal, cx);
                self.lacks_prerequisite |= matches!(refusal.code, RefusalCode::NotListed { .. });
                Preparations::end(cx, release, Some(&refusal.message));
                refusal.message
            });
        match confirming? {
            Confirming::Preparing(preparing) => {
                self.open_checks += 1;
                Preparations::begin(cx, *preparing, DeferredApply::File(edit.clone()));
            }
            Confirming::Needs(missing) => {
                self.open_checks += 1;
                check_prerequisite(cx, *missing, DeferredApply::File(edit.clone()), release);
            }
            Confirming::Done(confirmed) => {
                if !confirmed.commit.is_empty() {
                    cx.submit(confirmed.commit);
                    cx.follow_release();
                }
                // A window that has closed meanwhile defers the file.
                Preparations::end(cx, release, None);
                self.window_at = cx.controller.deferred_until(now);
                cx.facts.set_trigger("file");
            }
        }
        Ok(())
    }

    /// Stores the file's current problem, and records an event if it is a new one.
    fn report_problem(&mut self, cx: &mut Context, problem: Option<&Problem>) {
        if problem.is_none() && self.is_checking() {
            // The open check may still fail.
            return;
        }
        let Some(file) = &mut self.file else { return };
        if file.note_problem(problem) {
            let (path, problem) =
                (file.path().display(), problem.map_or("", |problem| &problem.text));
            let text = format!(
                "{path} was not applied, and the previous config stays in effect: {problem}"
            );
            let commit = cx.controller.record_event("file", &text, cx.now());
            cx.submit(commit);
        }
    }
}
