//! The config file that a driver watches.
//!
//! The file is applied only when its declarations change, so live edits survive a restart of the
//! driver.

use std::{
    collections::BTreeMap,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use driver_config::Inputs;
use driver_controller::{Controller, options::Content};
use driver_protocol::{Edit, FileProblemKind, FileView};
use driver_sections::ProviderDecl;
use reconciler_core::{
    desired::{ClusterShape, Origin},
    id::ProviderName,
};
use tokio::{sync::watch, time::Instant};

use super::loader::{Loader, Reading};

/// How long content that removes or replaces nodes must stay unchanged: a half-written file can be
/// valid.
const QUIET_PERIOD: Duration = Duration::from_secs(5);

/// Why new, valid content is not applied yet.
#[derive(Clone, Copy)]
enum Pending {
    /// An operator has to confirm it.
    Confirmation,
    /// It has to stay unchanged until this time.
    Quiet(Instant),
}

impl Pending {
    const fn text(self) -> &'static str {
        match self {
            Self::Confirmation => {
                "it has changes that need confirmation; run `levelhead up` to review and apply them"
            }
            Self::Quiet(_) => {
                "the change removes or replaces nodes or resources, so it is applied once the file \
                 has been unchanged for 5 seconds"
            }
        }
    }
}

/// The reason that the content of the file is not in use.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Problem {
    kind: FileProblemKind,
    pub(super) text: String,
}

impl From<String> for Problem {
    fn from(text: String) -> Self {
        Self { kind: FileProblemKind::Other, text }
    }
}

/// The watched file and a summary of its last content.
pub(super) struct WatchedConfig {
    path: PathBuf,
    loader: Loader,
    /// False if only a file with `confirm = "auto"` is applied without a confirmation.
    follows_by_default: bool,
    /// The paths to watch: the file, its overlays and its env files.
    files: watch::Sender<Vec<PathBuf>>,
    /// The providers that the driver was started with.
    providers: BTreeMap<ProviderName, ProviderDecl>,
    /// The shape of the last valid content.
    shape: Option<ClusterShape>,
    /// The last comparison with that shape, and the live shape that it was made for. Every pass
    /// publishes one, and few change either side.
    compared: Option<(Arc<ClusterShape>, FileView)>,
    /// The error in the current content. It is reported only once.
    problem: Option<Problem>,
    pending: Option<Pending>,

    /// The digest of the current content, if that is valid.
    digest: Option<String>,
    /// When the current content will have been unchanged for the quiet period. `None` before the
    /// first read.
    quiet_at: Option<Instant>,
}

impl WatchedConfig {
    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn files(&self) -> watch::Receiver<Vec<PathBuf>> {
        self.files.subscribe()
    }

    pub(super) const fn follow_only_if_auto(&mut self) {
        self.follows_by_default = false;
    }

    /// The reason that the last content was refused.
    #[cfg(feature = "sim")]
    pub(super) fn problem(&self) -> Option<&str> {
        Some(&self.problem.as_ref()?.text)
    }

    /// True if the content is invalid, possibly because of a file that is not watched yet.
    pub(super) const fn may_lack_a_file(&self) -> bool {
        self.digest.is_none() && self.problem.is_some() && matches!(self.loader, Loader::Inputs(..))
    }

    /// Reads the file. Fails if it is invalid, or if its providers or its `[agent]` differ from the
    /// driver's.
    /// `cause` explains that difference, if it is not an edit.
    pub(super) fn load(
        &self,
        controller: &Controller,
        cause: Option<&str>,
    ) -> Result<Content, Problem> {
        let Reading { mut content, is_auto_by_default, others: mut files, agents } =
            self.loader.load(&self.path)?;
        content.auto &= self.follows_by_default || !is_auto_by_default;

        files.push(self.path.clone());
        if *self.files.borrow() != files {
            self.files.send_replace(files);
        }
        let has_same_providers = controller.providers().fit().serves(&content.providers);
        let listeners = agents.as_ref().zip(controller.providers().agents());
        if has_same_providers && listeners.is_none_or(|(declared, own)| declared == own) {
            return Ok(content);
        }
        if let Some(cause) = cause {
            return Err(cause.to_owned().into());
        }
        if has_same_providers {
            let text = "its `[agent]` changed; run `levelhead up` to apply it".to_owned();
            return Err(Problem { kind: FileProblemKind::ProvidersChanged, text });
        }
        let changed =
            content.providers.iter().filter(|(name, new)| self.providers.get(*name) != Some(new));
        // A log limit cannot point a provider to another backend.
        let (limited, moved): (Vec<_>, Vec<_>) = changed.partition(|(name, new)| {
            self.providers
                .get(*name)
                .is_some_and(|old| without_log_limit(old) == without_log_limit(new))
        });
        let what = if limited.is_empty() || !moved.is_empty() {
            ""
        } else {
            " (`retention.output.max_size` or `log_max_bytes`)"
        };
        let backends = controller.providers().backends();
        let hint =
            backends.reload_hint(moved.into_iter().map(|(name, _)| name), controller.cluster());
        let text = format!("its providers changed{what}; run `levelhead up` to apply it{hint}");
        Err(Problem { kind: FileProblemKind::ProvidersChanged, text })
    }

    pub(super) fn new(
        path: PathBuf,
        loader: Loader,
        providers: BTreeMap<ProviderName, ProviderDecl>,
    ) -> Self {
        Self {
            files: watch::Sender::new(vec![path.clone()]),
            path,
            loader,
            follows_by_default: true,
            providers,
            shape: None,
            compared: None,
            problem: None,
            pending: None,

            digest: None,
            quiet_at: None,
        }
    }

    /// Records valid content, and returns true if it is to be applied now.
    pub(super) fn note(&mut self, content: &Content, is_new: bool, live: &ClusterShape) -> bool {
        let now = Instant::now();
        let quiet_at = match self.quiet_at {
            Some(at) if self.digest.as_ref() == Some(&content.digest) => at,
            Some(_) => now + QUIET_PERIOD,
            // A file that was edited well before the driver started has already been quiet.
            None => now + QUIET_PERIOD.saturating_sub(self.age().unwrap_or_default()),
        };
        self.quiet_at = Some(quiet_at);
        (self.shape, self.compared) = (Some(content.shape.clone()), None);
        self.digest = Some(content.digest.clone());
        self.pending = if !is_new {
            None
        } else if !content.auto || live.origin().started_by_dev.is_some() {
            Some(Pending::Confirmation)
        } else {
            let target = content.shape.with_live_edits_of(live);
            let must_wait = now < quiet_at && live.is_disrupted_by(&target);
            must_wait.then_some(Pending::Quiet(quiet_at))
        };
        is_new && self.pending.is_none()
    }

    /// The time since a file last changed. This uses ctime, because many tools preserve mtime.
    fn age(&self) -> Option<Duration> {
        let files = self.files.borrow();
        let all = files.iter().filter_map(|file| file.metadata().ok());
        let meta = all.max_by_key(|meta| (meta.ctime(), meta.ctime_nsec()))?;
        let changed =
            Duration::new(meta.ctime().try_into().ok()?, meta.ctime_nsec().try_into().ok()?);
        SystemTime::UNIX_EPOCH.checked_add(changed)?.elapsed().ok()
    }

    /// When to read the file again, if its content is waiting out the quiet period.
    pub(super) fn reread_at(&self) -> Option<Instant> {
        match self.pending? {
            Pending::Quiet(at) => Some(at),
            Pending::Confirmation => None,
        }
    }

    /// Records that an operator confirmed `edit`, which earlier content of the file must not undo
    /// later. Returns true if the file is read with other inputs from now on.
    pub(super) fn note_confirmed(&mut self, edit: &Edit) -> bool {
        if self.reread_at().is_some() && (self.has_content(edit) || matches!(edit, Edit::Down)) {
            self.pending = None;
        }
        if self.has_content(edit) {
            // The next save may have the same problem, and is then reported again.
            self.problem = None;
        }
        let Edit::File { shape, .. } = edit else { return false };
        let has_new_inputs = self.loader.adopt(Inputs::of_applied(&shape.origin().inputs));
        if has_new_inputs && !self.has_content(edit) {
            (self.digest, self.pending, self.problem, self.shape) = (None, None, None, None);
            self.compared = None;
        }
        has_new_inputs
    }

    /// Reads the file with the inputs of the last `up` from now on, which ran on another machine.
    pub(super) fn adopt_inputs(&mut self, origin: &Origin) {
        self.loader.adopt(Inputs::of_applied_elsewhere(origin, &self.path));
    }

    /// The shape of the current content, if that has `digest`.
    pub(super) fn shape_of(&self, digest: &str) -> Option<&ClusterShape> {
        self.shape.as_ref().filter(|_| self.digest.as_deref() == Some(digest))
    }

    /// True if `edit` is the file's current content.
    pub(super) fn has_content(&self, edit: &Edit) -> bool {
        matches!(edit, Edit::File { digest, .. } if self.digest.as_ref() == Some(digest))
    }

    /// Records that the current content is invalid.
    pub(super) fn note_invalid(&mut self) {
        (self.digest, self.pending) = (None, None);
    }

    /// Stores the current error. Returns true if it is a new one.
    pub(super) fn note_problem(&mut self, problem: Option<&Problem>) -> bool {
        let is_new = problem.is_some() && self.problem.as_ref() != problem;
        self.problem = problem.cloned();
        is_new
    }

    /// Compares the file with the `live` shape. `applied` is the digest of the last applied
    /// content.
    pub(super) fn view(&mut self, live: &Arc<ClusterShape>, applied: Option<&str>) -> FileView {
        // Once the content is applied, by anyone, its problem no longer matters.
        let is_applied = self.digest.is_some() && self.digest.as_deref() == applied;
        let pending = self.pending.map(|pending| pending.text().to_owned().into());
        let problem = self.problem.clone().or(pending).filter(|_| !is_applied);
        let known = self.compared.take().filter(|(shape, _)| Arc::ptr_eq(shape, live));
        let compared = known.unwrap_or_else(|| (Arc::clone(live), self.compare(live)));
        FileView {
            problem_kind: problem.as_ref().map(|problem| problem.kind),
            problem: problem.map(|problem| problem.text),
            ..self.compared.insert(compared).1.clone()
        }
    }

    fn compare(&self, live: &ClusterShape) -> FileView {
        let file = self.shape.as_ref().unwrap_or(live);
        let revisions = driver_config::file_revisions(file, live);
        FileView {
            path: self.path.display().to_string(),
            problem_kind: None,
            problem: None,
            differs: driver_config::differs(
                &file.with_scale_of(live).with_dropped_trials_of(live).counts(),
                &live.counts(),
            ),
            off_differs: driver_config::differs(
                &file.with_scale_of(live).with_dropped_trials_of(live).offs(),
                &live.offs(),
            ),
            revised: driver_config::revised(&revisions, &driver_config::revisions(live)),
        }
    }
}

fn without_log_limit(decl: &ProviderDecl) -> ProviderDecl {
    let mut decl = decl.clone();
    decl.options.remove("log_max_bytes");
    decl
}
