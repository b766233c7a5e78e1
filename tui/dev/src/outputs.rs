//! Watches the files that the commands really run, where `watch` does not reach them.
//!
//! A compiler writes its output some time after the save, into a folder that git ignores.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    path::{Path, PathBuf},
    time::Instant,
};

use crate::{Paths, Scope, Watcher, database, entry, loops::LAG_MAX, selection::Groups};
use reconciler_core::{desired::GroupKind, id::GroupId};
use tui_release::Program;
use tui_session::output::{exit::Failure, print};

use super::project::Project;

/// The restarts of a group with no save between them, after which its own start counts as the writer.
const RESTARTS_MAX: u32 = 3;

pub struct Outputs {
    pub watcher: Watcher,
    patterns: BTreeMap<GroupId, BTreeSet<String>>,
    /// The files that commands start with.
    pub entries: Paths,
    /// The groups in which a known store runs, perhaps behind a script.
    pub stores: Groups,
    contents: BTreeMap<PathBuf, blake3::Hash>,
    /// The last restart of each group, and the number of those in quick succession since the last save.
    restarts: BTreeMap<GroupId, (Instant, u32)>,
}

fn content_of(file: &Path) -> Option<blake3::Hash> {
    Some(blake3::Hasher::new().update_reader(File::open(file).ok()?).ok()?.finalize())
}

fn entry_of(program: &Program, project: &Project) -> Option<PathBuf> {
    if !program.keeps_code {
        return None;
    }
    entry::file_of(&program.words, &program.dir, &project.base)
}

fn has_store(programs: &[Program]) -> bool {
    programs.iter().filter_map(|program| program.words.first()).any(|word| database::is_store(word))
}

impl Outputs {
    pub fn new() -> Result<Self, Failure> {
        let watcher = Watcher::new()?;
        Ok(Self {
            watcher,
            patterns: BTreeMap::new(),
            entries: Paths::new(),
            stores: Groups::new(),
            contents: BTreeMap::new(),
            restarts: BTreeMap::new(),
        })
    }

    pub fn find_stores(&mut self, project: &Project) {
        let running = tui_release::programs(&project.context).into_iter();
        self.stores
            .extend(running.filter(|(_, programs)| has_store(programs)).map(|(name, _)| name));
    }

    /// Examines the running processes. `saves` has the files that are watched already. Returns the
    /// files that are watched only now, and may have changed before.
    pub fn follow(&mut self, project: &Project, saves: &Watcher) -> Result<Paths, Failure> {
        let known = self.watcher.files();
        let mut has_new = false;
        for (name, programs) in tui_release::programs(&project.context) {
            let group = project.context.loaded.shape.group(&name);
            if has_store(&programs) {
                continue;
            }
            // A file without `watch` asks for no restarts, but a converted one only had no guess.
            let restarts =
                saves.scope().groups.contains_key(&name) || !project.converted_from.is_empty();
            if !restarts
                || !project.needed.contains(&name)
                || group.is_none_or(|group| group.policy.kind != GroupKind::Service)
            {
                continue;
            }
            for file in programs.iter().filter_map(|program| entry_of(program, project)) {
                self.entries.insert(file.clone());
                let is_watched = saves.has_file(&file)
                    && saves
                        .scope()
                        .groups
                        .get(&name)
                        .is_some_and(|patterns| patterns.matches(&file));
                if let (false, Some(pattern)) = (is_watched, entry::pattern(&file, &project.base))
                    && self.patterns.entry(name.clone()).or_default().insert(pattern.clone())
                {
                    print::note(format!(
                        "{name} runs {}, so it also watches {pattern}",
                        project.name_of(&file)
                    ));
                    has_new = true;
                }
            }
        }
        if has_new {
            let mut scope = Scope {
                includes_ignored: true,
                excluded: saves.scope().excluded.clone(),
                ..Scope::default()
            };
            for (name, patterns) in &self.patterns {
                scope.groups.insert(
                    name.clone(),
                    project.patterns(&patterns.iter().cloned().collect::<Vec<_>>())?,
                );
            }
            self.watcher.set_scope(scope)?;
        }
        Ok(&self.watcher.files() - &known)
    }

    pub fn note_save(&mut self) {
        self.restarts.clear();
    }

    /// The groups to restart for `files`. A shell that builds and then becomes the program looks older
    /// than its output, so the same content again, or too many restarts, end that loop.
    pub fn take_outdated(&mut self, project: &Project, files: &Paths) -> Groups {
        let mut changed = Paths::new();
        for file in files {
            let Some(content) = content_of(file) else { continue };
            if self.contents.insert(file.clone(), content) != Some(content) {
                changed.insert(file.clone());
            }
        }
        let mut groups = self.outdated(project, &changed);
        groups.retain(|name| {
            let (last, count) = self.restarts.entry(name.clone()).or_insert((Instant::now(), 0));
            *count = if last.elapsed() < LAG_MAX { *count + 1 } else { 1 };
            *last = Instant::now();
            if *count > RESTARTS_MAX {
                print::note(format!(
                    "warning: the files that {name} runs keep changing, so it is not reloaded until the next save"
                ));
            }
            *count <= RESTARTS_MAX
        });
        groups
    }

    /// The groups that run an older version of `files`.
    fn outdated(&self, project: &Project, files: &Paths) -> Groups {
        let written = files
            .iter()
            .filter_map(|file| file.metadata().and_then(|found| found.modified()).ok())
            .max();
        let Some(written) = written else { return Groups::new() };
        let running = tui_release::programs(&project.context);
        let mut groups = self.watcher.scope().groups_of(files);
        groups.retain(|name| {
            let Some(programs) = running.get(name) else { return true };
            let watched = self.watcher.scope().groups.get(name);
            programs.iter().any(|program| {
                let runs_them = entry_of(program, project)
                    .is_some_and(|file| watched.is_some_and(|patterns| patterns.matches(&file)));
                runs_them && program.started <= written
            })
        });
        groups
    }
}
