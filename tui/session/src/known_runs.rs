//! Finds the run of a file that declares no UUID, and the runs that such a file has left behind.

use std::{
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use checkpoint::{
    local::{paths::StatePaths, this_machine},
    read_journal,
};
use reconciler_core::{
    desired::ClusterShape,
    id::{RevisionDigest, RunName, Uuid},
    time::Timestamp,
};
use tui_text::command_hint::{CommandHints, quoted};

use crate::project_file;

/// A run that has been applied before.
#[derive(Clone)]
pub struct KnownRun {
    pub dir: PathBuf,
    /// The live shape in its journal.
    pub shape: Arc<ClusterShape>,
    /// The digest of the file that was last applied.
    pub file_digest: Option<String>,
    changed: Timestamp,
}

impl KnownRun {
    /// Reads the run in `dir`. An unreadable journal is reported by whatever needs it next.
    pub fn read(dir: &Path) -> Option<Self> {
        let row = read_journal(dir).ok()?.shape().ok()?.filter(|row| !row.shape.is_blank())?;
        Some(Self {
            dir: dir.to_owned(),
            shape: row.shape,
            file_digest: row.file_digest,
            changed: row.at,
        })
    }

    /// A run whose journal is on another machine.
    pub(crate) fn elsewhere(shape: ClusterShape) -> Self {
        let changed = Timestamp::default();
        Self { dir: PathBuf::new(), shape: Arc::new(shape), file_digest: None, changed }
    }

    /// The runs in the default state directory, or only those named `run`. The one that changed
    /// last comes first.
    pub fn all(run: Option<&RunName>) -> Vec<Self> {
        let prefix = run.map(|run| format!("{run}-")).unwrap_or_default();
        let entries = StatePaths::home().ok().and_then(|home| home.read_dir().ok());
        let entries = entries.into_iter().flatten().flatten();
        let named = entries.filter(|it| it.file_name().as_bytes().starts_with(prefix.as_bytes()));
        let mut runs: Vec<Self> = named.filter_map(|it| Self::read(&it.path())).collect();
        runs.retain(|known| run.is_none_or(|run| known.shape.run == *run));
        runs.sort_by_key(|known| std::cmp::Reverse(known.changed));
        runs
    }

    /// The file that the run was last applied from.
    fn file(&self) -> Option<&Path> {
        self.shape.origin().path.as_deref().map(Path::new)
    }

    /// True if the run was last applied from the absolute path `file`.
    pub fn is_from(&self, file: &Path) -> bool {
        self.shape.origin().path.as_deref() == Some(&file.to_string_lossy())
    }

    /// True if the run has kept a volume or a process's slot data. With `or_may_have`, also if other
    /// nodes had slot data. The journal does not say whether that was deleted since.
    fn has_data(&self, or_may_have: bool) -> bool {
        let found = read_journal(&self.dir).and_then(|mut it| it.recovered_with_resources());
        let resources = found.map(|(_, resources)| resources).unwrap_or_default();
        let entries = |dir: PathBuf| dir.read_dir().into_iter().flatten().flatten();
        let providers = entries(self.dir.join("providers"));
        let mut slots = providers.flat_map(|provider| entries(provider.path().join("data")));
        resources.iter().any(|resource| resource.holds_data() && resource.location().is_some())
            || slots.any(|slot| entries(slot.path()).next().is_some())
            || (or_may_have && self.shape.groups().any(|group| group.spec.boot.uses_data()))
    }

    /// The remark to make if this run has nodes or data, and the user probably means it when naming
    /// `file`, which now leads to the run `name`. `is_new` is true if that run has not been applied yet.
    pub fn remark(&self, file: &Path, name: &RunName, is_new: bool) -> Option<Remark> {
        let (origin, run, from) = (self.shape.origin(), &self.shape.run, self.file()?);
        if !origin.found_by_path {
            return None;
        }
        let has_nodes = self.shape.groups().any(|group| group.count > 0);
        let left =
            || if has_nodes { Some("nodes") } else { self.has_data(is_new).then_some("data") };
        if self.is_from(file) {
            let overlays: Vec<_> = origin.inputs.overlays.iter().map(PathBuf::from).collect();
            let status = CommandHints::new(&project_file::shown(file), None)
                .with_inputs(&overlays, &[])
                .command("status");
            return (run != name).then(left).flatten().map(|left| {
                let how = if overlays.is_empty() {
                    format!("set `run = \"{run}\"` again to reach it")
                } else {
                    format!("`{status}` shows it")
                };
                Remark::SameFile(format!("this file also has {left} in the run `{run}`; {how}"))
            });
        }
        let dir = |file: &Path| file.parent().and_then(|dir| dir.canonicalize().ok());
        let is_same = dir(from) == dir(file) && from.file_name() == file.file_name();
        let what = if is_same { "another path to this file" } else { "which no longer exists" };
        // A project that `dev` runs from its Procfile never had the file.
        let exists =
            from.exists() || (dir(from).is_some() && driver_config::stand_in::is_used(from));
        (run == name && (is_same || !exists)).then(left).flatten().map(|left| {
            let old = CommandHints::new(&project_file::shown(file), Some(&self.dir));
            let (down, effect) =
                if has_nodes { ("down", "removes") } else { ("down --volumes", "deletes") };
            Remark::Moved {
                fact: format!(
                    "another run named `{run}` still has {left}. It was started from {}, {what}",
                    quoted(from)
                ),
                choice: format!(
                    "`{}` moves it to this path, and `{}` {effect} its {left}",
                    old.command("up"),
                    old.command(down)
                ),
            }
        })
    }
}

/// Another run that the user may have meant.
pub enum Remark {
    /// The file has had another `run`.
    SameFile(String),
    /// The project was moved or renamed, so a new run would start without its nodes and data.
    Moved { fact: String, choice: String },
}

impl std::fmt::Display for Remark {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::SameFile(note) => write!(f, "note: {note}"),
            Self::Moved { fact, choice } => write!(f, "warning: {fact}. {choice}"),
        }
    }
}

/// The UUID for a run that has not been applied yet.
///
/// It is derived, so that a plan stays valid until it is applied and two first `up`s agree. It
/// covers the machine and the state directory, because nodes are identified by it and a backend may
/// be shared.
pub fn new_uuid(run: &RunName, file: &Path, state_dir: Option<&Path>) -> Uuid {
    let state = state_dir.map(Path::to_owned).or_else(|| StatePaths::home().ok());
    let (state, machine) = (state.unwrap_or_default(), this_machine());
    let parts = [machine.as_ref(), state.as_os_str(), run.as_str().as_ref(), file.as_os_str()];
    let mut uuid = hashed(&parts.map(std::ffi::OsStr::as_bytes).join(&0));
    // The run that was first made for this path may have moved to another one.
    let is_taken = |uuid| {
        let known = StatePaths::of_run(run, uuid).ok().and_then(|it| KnownRun::read(it.dir()));
        known.is_some_and(|known| !known.is_from(file))
    };
    while state_dir.is_none() && is_taken(uuid) {
        uuid = hashed(uuid.as_bytes());
    }
    uuid
}

fn hashed(bytes: &[u8]) -> Uuid {
    let digest = RevisionDigest::of(bytes).to_string();
    let bits = digest.get(..32).and_then(|hex| u128::from_str_radix(hex, 16).ok());
    let bytes = bits.expect("a digest has 64 hexadecimal digits").to_be_bytes();
    Uuid::from_bytes(uuid::Builder::from_custom_bytes(bytes).into_uuid().into_bytes())
}
