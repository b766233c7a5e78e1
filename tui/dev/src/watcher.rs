//! Turns the events of the file system into saves.
//!
//! On Linux each folder is watched by itself, so that ignored ones such as `node_modules` use up no
//! watches. macOS allows only 21 watches at its usual limit on open files, but one covers a whole tree.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use executor_source::scan::IGNORE_FILES;
use notify::{
    Config, ErrorKind, Event, EventKindMask, RecommendedWatcher, RecursiveMode, Watcher as _,
};
use reconciler_core::tree::CollectTree as _;
use tokio::{
    sync::mpsc,
    time::{Instant, timeout_at},
};
use tui_session::output::exit::{Exit, Failure, chain};

use crate::index::{Index, Paths, Scope};

/// The silence after which the change of one file is complete.
const QUIET: Duration = Duration::from_millis(15);
/// The same for several files, or a new or missing one, as from a formatter or a rebase.
const QUIET_AFTER_MANY: Duration = Duration::from_millis(250);
/// The same while git has its lock, which it may also have left behind, or hold for a commit message.
const QUIET_DURING_GIT: Duration = Duration::from_secs(3);
/// Files that never stop changing delay a save by this much at most, unless git writes them.
const DELAY_MAX: Duration = Duration::from_secs(5);
/// The most events that wait. After more, every folder is read again.
const EVENTS_MAX: usize = 16_384;

#[derive(Debug, thiserror::Error)]
pub enum WatchError {
    #[error("cannot watch files")]
    Start(#[source] notify::Error),
    #[error(
        "cannot watch {folder}: this user has run out of inotify watches, and `watch` needs {needed} or more, one for each folder"
    )]
    Limit { folder: PathBuf, needed: usize },
    #[error("cannot watch {folder}")]
    Folder { folder: PathBuf, source: notify::Error },
}

impl From<WatchError> for Failure {
    fn from(error: WatchError) -> Self {
        Self::new(Exit::Unavailable, chain(&error)).hint(error.hint())
    }
}

impl WatchError {
    const fn hint(&self) -> &'static str {
        match self {
            Self::Start(_) => {
                "close other programs that watch files, or run `sudo sysctl fs.inotify.max_user_instances=1024`"
            }
            Self::Limit { .. } => {
                "list large folders in .gitignore, narrow `watch`, or run `sudo sysctl fs.inotify.max_user_watches=1048576`"
            }
            Self::Folder { .. } => "list that folder in .gitignore, or narrow `watch`",
        }
    }
}

pub struct Watcher {
    system: RecommendedWatcher,
    /// The trees that are watched as a whole. `None` if each folder has its own watch.
    pub(crate) trees: Option<Paths>,
    events: mpsc::Receiver<PathBuf>,
    has_lost_events: Arc<AtomicBool>,
    scope: Arc<Scope>,
    index: Index,
    /// The files of the save that is not complete yet.
    changed: Paths,
    /// Those of them that did not exist before it.
    new_files: Paths,
    first_change: Instant,
    last_change: Instant,
    /// True if git had its lock when the open save was last checked.
    is_git_busy: bool,
    /// True if the last scope has left folders in the index that have no watch.
    has_failed: bool,
}

impl Watcher {
    /// Watches nothing until [`Self::set_scope`].
    pub fn new() -> Result<Self, WatchError> {
        let (sender, events) = mpsc::channel(EVENTS_MAX);
        let has_lost_events = Arc::new(AtomicBool::new(false));
        let lost = Arc::clone(&has_lost_events);
        let handler = move |event: notify::Result<Event>| {
            let paths = match event {
                Ok(event) if !event.need_rescan() => event.paths,
                Ok(_) | Err(_) => vec![PathBuf::from("/")],
            };
            for path in paths {
                if sender.try_send(path).is_err() {
                    lost.store(true, Ordering::Relaxed);
                }
            }
        };
        let config = Config::default().with_event_kinds(EventKindMask::CORE);
        Ok(Self {
            system: RecommendedWatcher::new(handler, config).map_err(WatchError::Start)?,
            trees: (std::env::consts::OS == "macos").then(Paths::new),
            events,
            has_lost_events,
            scope: Arc::default(),
            index: Index::default(),
            changed: Paths::new(),
            new_files: Paths::new(),
            first_change: Instant::now(),
            last_change: Instant::now(),
            is_git_busy: false,
            has_failed: false,
        })
    }

    pub fn scope(&self) -> &Scope {
        &self.scope
    }

    pub fn has_file(&self, file: &Path) -> bool {
        self.index.has_file(file)
    }

    /// The files in the scope.
    pub fn files(&self) -> Paths {
        self.index.files()
    }

    /// A file that only enters or leaves the scope has not changed.
    pub fn set_scope(&mut self, scope: Scope) -> Result<(), WatchError> {
        let old = std::mem::replace(&mut self.scope, Arc::new(scope));
        let new = Arc::clone(&self.scope);
        for folder in
            new.top().into_iter().chain(new.config.iter().filter_map(|file| file.parent()))
        {
            self.watch(folder)?;
        }
        let all = self.index.folders_in(Path::new("/")).cloned().collect_tree();
        let refreshed = self.refresh(all);
        self.changed.retain(|path| {
            [&old, &new]
                .iter()
                .all(|scope| scope.config.contains(path) || scope.covers(path, false))
        });
        self.new_files.retain(|file| self.changed.contains(file));
        let had_failed = std::mem::replace(&mut self.has_failed, refreshed.is_err());
        if had_failed && refreshed.is_ok() {
            let known: Vec<_> = self.index.folders_in(Path::new("/")).cloned().collect();
            return known.iter().try_for_each(|folder| self.watch(folder));
        }
        refreshed
    }

    /// Waits for a save, and returns its files. It is cancel safe.
    pub async fn next(&mut self) -> Result<Paths, WatchError> {
        loop {
            let mut paths = Vec::new();
            let receiving = self.events.recv_many(&mut paths, EVENTS_MAX);
            if self.changed.is_empty() {
                receiving.await;
            } else {
                let due = self.last_change + QUIET;
                let until = if due > Instant::now() { due } else { Instant::now() + QUIET };
                drop(timeout_at(until, receiving).await);
            }
            if self.has_lost_events.swap(false, Ordering::Relaxed) {
                paths.push("/".into());
            }
            self.handle(paths.into_iter().collect_tree())?;
            self.follow_git();
            if !self.changed.is_empty() && self.is_complete() {
                self.new_files.clear();
                return Ok(std::mem::take(&mut self.changed));
            }
        }
    }

    /// Restarts the wait when git ends, because the events of its last files may still be on their way.
    fn follow_git(&mut self) {
        let lock = self.changed.first().and_then(|file| git_lock(file));
        let is_busy = lock.is_some_and(|lock| lock.exists());
        if self.is_git_busy && !is_busy {
            self.first_change = Instant::now();
            self.last_change = self.first_change;
        }
        self.is_git_busy = is_busy;
    }

    fn is_complete(&self) -> bool {
        let silence = self.last_change.elapsed();
        if self.is_git_busy {
            return silence >= QUIET_DURING_GIT;
        }
        // An editor may move a file away or empty it, and sync, before it writes the new content.
        let has_content = |file: &PathBuf| file.metadata().is_ok_and(|file| file.len() > 0);
        let is_one_file = self.changed.len() == 1
            && self.new_files.is_empty()
            && self.changed.iter().all(has_content)
            && self.changed.is_disjoint(&self.scope.config);
        let quiet = if is_one_file { QUIET } else { QUIET_AFTER_MANY };
        (silence >= quiet && self.events.is_empty()) || self.first_change.elapsed() >= DELAY_MAX
    }

    fn handle(&mut self, paths: Paths) -> Result<(), WatchError> {
        let mut stale = Paths::new();
        for path in paths {
            let parent = path.parent().unwrap_or(&path);
            // A folder that was replaced has lost its watch.
            let inside: Vec<_> = self.index.folders_in(&path).cloned().collect();
            inside.iter().try_for_each(|folder| self.watch(folder))?;
            if IGNORE_FILES.iter().any(|name| path.ends_with(name)) {
                stale.extend(self.index.folders_in(parent).cloned());
            }
            if path == parent
                || !inside.is_empty()
                || self.scope.config.contains(&path)
                || (self.index.has_folder(parent) && self.scope.covers(&path, path.is_dir()))
            {
                stale.insert(parent.to_owned());
            }
            stale.extend(inside);
        }
        if stale.is_empty() { Ok(()) } else { self.refresh(stale) }
    }

    fn refresh(&mut self, mut stale: Paths) -> Result<(), WatchError> {
        loop {
            let found = self.index.refresh(&self.scope, &stale);
            if !found.changed.is_empty() {
                self.last_change = Instant::now();
                if self.changed.is_empty() {
                    self.first_change = self.last_change;
                }
                self.new_files.extend(found.new_files.difference(&self.changed).cloned());
                for file in found.changed {
                    // A file that came and went was temporary, whatever its name.
                    if !found.new_files.contains(&file)
                        && !file.exists()
                        && self.new_files.remove(&file)
                    {
                        self.changed.remove(&file);
                    } else {
                        self.changed.insert(file);
                    }
                }
            }
            for folder in &found.lost_folders {
                let has_config = self.scope.config.iter().any(|file| file.parent() == Some(folder));
                if self.trees.is_none() && !has_config {
                    // The watch of a deleted folder is gone already.
                    drop(self.system.unwatch(folder));
                }
            }
            if found.new_folders.is_empty() {
                return Ok(());
            }
            found.new_folders.iter().try_for_each(|folder| self.watch(folder))?;
            // A file may have appeared before its folder was watched.
            stale = found.new_folders;
        }
    }

    fn watch(&mut self, folder: &Path) -> Result<(), WatchError> {
        let mut mode = RecursiveMode::NonRecursive;
        if let Some(trees) = &mut self.trees {
            if trees.iter().any(|tree| folder.starts_with(tree)) {
                return Ok(());
            }
            if self.scope.top() == Some(folder) {
                trees.insert(folder.to_owned());
                mode = RecursiveMode::Recursive;
            }
        }
        let Err(source) = self.system.watch(folder, mode) else { return Ok(()) };
        let folder = folder.to_owned();
        if matches!(source.kind, ErrorKind::MaxFilesWatch) {
            let needed = self.index.folders_in(Path::new("/")).count().max(1);
            return Err(WatchError::Limit { folder, needed });
        }
        let is_unreadable = matches!(&source.kind, ErrorKind::Io(error) if matches!(error.kind(),
            io::ErrorKind::NotFound | io::ErrorKind::NotADirectory | io::ErrorKind::PermissionDenied));
        if is_unreadable || matches!(source.kind, ErrorKind::PathNotFound) {
            return Ok(());
        }
        Err(WatchError::Folder { folder, source })
    }
}

/// The file that exists while git changes the checkout of `file`.
fn git_lock(file: &Path) -> Option<PathBuf> {
    // tidy: reads the `.git` file of a worktree
    let top = file.ancestors().find(|folder| folder.join(".git").exists())?;
    let pointer = fs::read_to_string(top.join(".git")).unwrap_or_default();
    let folder = pointer.strip_prefix("gitdir: ").map_or(".git", str::trim_end);
    Some(top.join(folder).join("index.lock"))
}
