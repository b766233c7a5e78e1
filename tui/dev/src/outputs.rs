//! Watches the files that the commands really run, where `watch` does not reach them.
//!
//! A compiler writes its output some time after the save, into a folder that git ignores.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use crate::{Paths, Scope, Watcher, database, entry, selection::Groups};
use reconciler_core::{desired::GroupKind, id::GroupId};
use tui_release::Program;
use tui_session::output::{exit::Failure, print};

use super::project::Project;

pub struct Outputs {
    pub watcher: Watcher,
    patterns: BTreeMap<GroupId, BTreeSet<String>>,
    /// The files that commands start with.
    pub entries: Paths,
    /// The groups in which a known store runs, perhaps behind a script.
    pub stores: Groups,
}

fn entry_of(program: &Program, project: &Project) -> Option<PathBuf> {
    if !program.keeps_code {
        return None;
    }
    entry::file_of(&program.words, &program.dir, &project.base)
}

impl Outputs {
    pub fn new() -> Result<Self, Failure> {
        let watcher = Watcher::new()?;
        Ok(Self {
            watcher,
            patterns: BTreeMap::new(),
            entries: Paths::new(),
            stores: Groups::new(),
        })
    }

    /// Examines the running processes. `saves` has the files that are watched already.
    pub fn follow(&mut self, project: &Project, saves: &Watcher) -> Result<(), Failure> {
        let mut has_new = false;
        for (name, programs) in tui_release::programs(&project.context) {
            let group = project.context.loaded.shape.group(&name);
            if programs
                .iter()
                .any(|program| program.words.first().is_some_and(|word| database::is_store(word)))
            {
                self.stores.insert(name);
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
                    project.patterns(&Vec::from_iter(patterns.iter().cloned()))?,
                );
            }
            self.watcher.set_scope(scope)?;
        }
        Ok(())
    }

    /// The groups that run an older version of `files`. A command that builds before it starts its
    /// program does not, or each start would cause the next.
    pub fn outdated(&self, project: &Project, files: &Paths) -> Groups {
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
