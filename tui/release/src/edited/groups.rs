//! Compares the start of each group's oldest process with the times of its files.

use std::{
    collections::{BTreeMap, BTreeSet},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use driver_client::Offline;
use driver_protocol::history::Edited;
use executor_os::identity::Process;
use executor_source::watch::{Patterns, is_scratch};
use reconciler_core::{
    desired::{GroupKind, NodeSpec, RunNodeGroupSpec},
    id::GroupId,
    observed::NodeRecord,
    tree::CollectTree as _,
};
use tui_session::{context::Context, remote_command};

use super::{
    code,
    program::{self, Keeps, Program},
    walk,
};
use crate::working_copy::WorkingCopy;

/// The groups that need a restart to load an edit. This is only advice, so a file or a journal that
/// cannot be read gives none.
pub fn edited(context: &Context) -> Vec<Edited> {
    let Some(file) = &context.config.resolved else { return Vec::new() };
    if remote_command::current().is_some() || context.remote.is_some() {
        return Vec::new();
    }
    let shape = &context.loaded.shape;
    let mut search = Search::new(context);
    // A large journal takes a while to read, so the files come first.
    let mut groups: Vec<_> = shape.groups().collect();
    groups.retain(|group| {
        runs_in_place(context, &group.spec)
            // The next run loads the edit.
            && shape.schedule(&group.group).is_none()
            && (file.watches.contains_key(&group.group) || !search.guessed(group, Keeps::Folder).is_empty())
    });
    if groups.is_empty() {
        return Vec::new();
    }
    let Ok(journal) = Offline::open(&context.paths) else { return Vec::new() };
    let oldest = oldest_starts(context, journal.records());
    let found = groups.into_iter().filter_map(|group| {
        let start = oldest.get(&group.group)?;
        let job = group.policy.kind == GroupKind::Job;
        let files = match file.watches.get(&group.group) {
            Some(patterns) => search.watched(patterns),
            // Otherwise every edit would ask for the migrations to run again.
            None if job => search.guessed(group, Keeps::NamedFiles),
            None => search.guessed(group, program::keeps(&start.process, &group.spec.boot.command)),
        };
        let changed = search.changed_since(files, start.at);
        let (_, latest) = changed.last()?;
        let latest = latest.strip_prefix(&search.base).unwrap_or(latest).display().to_string();
        Some(Edited { group: group.group.clone(), job, latest, files: changed.len() })
    });
    found.collect()
}

/// One line for all groups with the same edits, with the command that loads them.
pub fn edited_lines(context: &Context, all: &[Edited]) -> Vec<String> {
    let mut groups: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for edit in all {
        groups.entry((edit.job, edit.summary())).or_default().push(edit.group.as_str());
    }
    let lines = groups.into_iter().map(|((is_job, files), groups)| {
        let restart = context.command(&format!("restart {}", groups.join(" ")));
        let effect = if is_job { "runs the job again" } else { "loads the edit" };
        format!(
            "{}: {files} changed after the nodes started; `{restart}` {effect}",
            groups.join(", ")
        )
    });
    lines.collect()
}

/// The processes of one node of each group that runs from the working copy.
pub fn programs(context: &Context) -> BTreeMap<GroupId, Vec<Program>> {
    let mut all = BTreeMap::new();
    let Ok(journal) = Offline::open(&context.paths) else { return all };
    let records = journal.records().iter().filter(|record| runs_in_place(context, &record.spec));
    for record in records {
        let process = record.stage.workload().and_then(Process::from_handle);
        if let Some(process) = process.filter(program::is_running) {
            all.entry(record.slot.group.clone()).or_insert_with(|| program::tree(&process));
        }
    }
    all
}

fn runs_in_place(context: &Context, spec: &NodeSpec) -> bool {
    let provider = context.loaded.providers.get(&spec.provider);
    provider.is_some_and(|provider| provider.kind == "process") && spec.source().is_none()
}

struct Start {
    at: SystemTime,
    process: Process,
}

/// Leaves out failed and stopped nodes, which load the code when they start again.
fn oldest_starts<'a>(context: &Context, records: &'a [NodeRecord]) -> BTreeMap<&'a GroupId, Start> {
    let mut oldest = BTreeMap::<_, Start>::new();
    for record in records.iter().filter(|record| runs_in_place(context, &record.spec)) {
        let process = record.stage.workload().and_then(Process::from_handle).unwrap_or_default();
        let at = match program::started(&process) {
            Some(at) if record.is_completed() || record.running_since().is_some() => at,
            None if record.is_completed() => {
                UNIX_EPOCH + Duration::from_millis(record.since.as_millis())
            }
            Some(_) | None => continue,
        };
        if oldest.get(&record.slot.group).is_none_or(|other| at < other.at)
            && (record.is_completed() || program::is_running(&process))
        {
            oldest.insert(&record.slot.group, Start { at, process });
        }
    }
    oldest
}

/// Reads each folder and each file's time once, however many groups share it.
struct Search {
    base: PathBuf,
    excluded: Vec<PathBuf>,
    code: BTreeMap<PathBuf, Vec<PathBuf>>,
    watched: BTreeMap<Vec<String>, Vec<PathBuf>>,
    times: BTreeMap<PathBuf, Option<SystemTime>>,
}

impl Search {
    fn new(context: &Context) -> Self {
        let copy = WorkingCopy::of(context);
        Self {
            base: copy.base.canonicalize().unwrap_or(copy.base),
            excluded: copy.excluded.iter().flat_map(|path| path.canonicalize()).collect(),
            code: BTreeMap::new(),
            watched: BTreeMap::new(),
            times: BTreeMap::new(),
        }
    }

    fn guessed(&mut self, group: &RunNodeGroupSpec, keeps: Keeps) -> Vec<PathBuf> {
        if keeps == Keeps::Nothing {
            return Vec::new();
        }
        let boot = &group.spec.boot;
        let mut files = code::in_command(&self.base, &boot.command);
        // With a placeholder such as `{data}`, there is no such folder.
        if let Some(Ok(dir)) = boot.workdir.as_ref().map(|dir| self.base.join(dir).canonicalize()) {
            files.extend(code::in_command(&dir, &boot.command));
            if keeps == Keeps::Folder {
                let list = |dir: &PathBuf| code::in_folder(dir, &self.excluded);
                files.extend_from_slice(self.code.entry(dir).or_insert_with_key(list));
            }
        }
        files.retain(|file| !self.excluded.contains(file));
        files
    }

    fn watched(&mut self, watch: &[String]) -> Vec<PathBuf> {
        let Ok(patterns) = Patterns::new(&self.base, watch) else { return Vec::new() };
        let Some(top) = patterns.top() else { return Vec::new() };
        let counts = |path: &Path| {
            !is_scratch(path) && !self.excluded.iter().any(|excluded| excluded == path)
        };
        let list = || {
            let enters = |folder: &Path| patterns.may_match_in(folder) && counts(folder);
            let mut files = walk::files(top, walk::ENTRIES_MAX, enters);
            files.retain(|file| patterns.matches(file) && counts(file));
            files
        };
        self.watched.entry(watch.to_vec()).or_insert_with(list).clone()
    }

    fn changed_since(
        &mut self,
        files: Vec<PathBuf>,
        start: SystemTime,
    ) -> BTreeSet<(SystemTime, PathBuf)> {
        let timed = files.into_iter().filter_map(|file| {
            let at = (*self.times.entry(file.clone()).or_insert_with(|| changed_at(&file)))?;
            Some((at, file))
        });
        timed.filter(|(at, _)| *at > start).collect_tree()
    }
}

/// The time of the inode's last change. Unlike that of the content, `mv` and `cp -p` do not keep it,
/// and an archive cannot put it in the future.
fn changed_at(file: &Path) -> Option<SystemTime> {
    let Ok(found) = file.metadata() else { return None };
    let nanos = u32::try_from(found.ctime_nsec()).unwrap_or_default();
    UNIX_EPOCH.checked_add(Duration::new(u64::try_from(found.ctime()).unwrap_or_default(), nanos))
}
