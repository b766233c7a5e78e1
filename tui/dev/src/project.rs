//! The file that `dev` runs, and the files that it watches.

use std::{
    collections::BTreeMap,
    fs::File,
    io,
    path::{Path, PathBuf},
};

use checkpoint::local::{make_dir, paths::StatePaths};
use driver_event_loop::providers::StartError;
use executor_source::watch::Patterns;
use executor_util::lock_file;
use reconciler_core::{id::GroupId, tree::CollectTree as _};
use tui_change::other_folder;
use tui_session::{
    context::Context,
    output::{
        exit::{DISK_HINT, Exit, Failure},
        print,
    },
    remote_command,
};
use tui_text::command_hint::quoted;

use crate::{
    Scope,
    selection::{self, Groups},
    sync::Rule,
};

pub struct Project {
    /// Its file has nodes only for the groups that `dev` is to run.
    pub context: Context,
    pub needed: Groups,
    /// The Procfile and Compose files, if there is no cluster file.
    pub converted_from: Vec<PathBuf>,
    /// The real path of its folder.
    pub base: PathBuf,
    pub syncs: BTreeMap<GroupId, Vec<Rule>>,
}

impl Project {
    pub fn new(
        mut context: Context,
        named: &[GroupId],
        converted_from: Vec<PathBuf>,
    ) -> Result<Self, Failure> {
        refuse_server(&context)?;
        let needed = selection::needed(&context.loaded.shape, named);
        context.loaded.shape =
            selection::narrowed(&context.loaded.shape, named, context.config.applied());
        if let Some(resolved) = &mut context.config.resolved {
            resolved.loaded.shape = context.loaded.shape.clone();
        }
        let base = context.base_dir().canonicalize();
        let base =
            base.map_err(|error| Failure::internal("cannot find the folder of the file", &error))?;
        let mut syncs = BTreeMap::new();
        for (group, rules) in context.config.resolved.iter().flat_map(|file| &file.syncs) {
            if needed.contains(group) {
                let rules: io::Result<_> =
                    rules.iter().map(|rule| Rule::new(&base, rule)).collect();
                let rules =
                    rules.map_err(|error| Failure::internal("cannot use `sync`", &error))?;
                syncs.insert(group.clone(), rules);
            }
        }
        let project = Self { context, needed, converted_from, base, syncs };
        project.check_names(named)?;
        Ok(project)
    }

    /// The path of `file` as a person in the project knows it.
    pub fn name_of(&self, file: &Path) -> String {
        file.strip_prefix(&self.base).unwrap_or(file).display().to_string()
    }

    /// True for a file that a command names, or that git tracks.
    pub fn is_source(&self, file: &Path) -> bool {
        let name = self.name_of(file);
        let mut commands = self.context.loaded.shape.groups().map(|group| &group.spec.boot.command);
        commands.any(|words| words.iter().any(|word| word.trim_start_matches("./") == name))
            || tui_release::tracked_files(&self.base)
                .iter()
                .any(|tracked| file == self.base.join(tracked))
    }

    pub fn patterns(&self, texts: &[String]) -> Result<Patterns, Failure> {
        Patterns::new(&self.base, texts)
            .map_err(|error| Failure::internal("cannot use `watch`", &error))
    }

    fn check_names(&self, named: &[GroupId]) -> Result<(), Failure> {
        let shape = &self.context.loaded.shape;
        let Some(unknown) = named.iter().find(|name| shape.group(name).is_none()) else {
            return Ok(());
        };
        let known: Vec<_> = shape.groups().map(|group| group.group.as_str()).collect();
        let failure = Failure::new(Exit::Invalid, format!("there is no group `{unknown}`"));
        Err(failure.hint(format!("the groups are: {}", known.join(", "))))
    }

    /// Keeps a second `dev` out, and refuses a run whose nodes belong to another checkout.
    pub fn lock(&self) -> Result<File, Failure> {
        let context = &self.context;
        if let Some(folder) = other_folder::of_run(context) {
            let shared =
                format!("the folder {} uses the same run and the same data", quoted(&folder));
            let advice = "remove `uuid` from the file, so that each folder has its own";
            let runs_there = context.config.applied().is_some_and(|live| {
                let last = live.origin().path.as_deref().and_then(|path| real(Path::new(path)));
                live.wants_nodes() && last.is_some_and(|file| file.parent() == Some(&folder))
            });
            if runs_there {
                return Err(Failure::new(Exit::Refused, format!("{shared}, and has started it"))
                    .hint(advice));
            }
            print::note(format!("warning: {shared}; {advice}"));
        }
        make_dir(context.paths.dir()).map_err(StartError::Journal)?;
        let path = context.paths.dir().join("dev.lock");
        lock_file::try_lock(&path).map_err(|error| unwritable(&path, &error))?.ok_or_else(|| {
            Failure::new(
                Exit::Refused,
                "another `dev` is running in this folder; nothing was changed",
            )
            .hint("stop it with Ctrl-C, or follow its output with `levelhead logs -f`")
        })
    }

    pub fn scope(&self) -> Result<Scope, Failure> {
        let context = &self.context;
        let mut scope = Scope::default();
        let Some(resolved) = &context.config.resolved else { return Ok(scope) };
        let base = &self.base;
        for (group, patterns) in &resolved.watches {
            if self.needed.contains(group) && !patterns.is_empty() {
                scope.groups.insert(group.clone(), self.patterns(patterns)?);
            }
        }
        scope.others.extend(self.syncs.values().flatten().map(|rule| rule.patterns.clone()));
        let mut inputs = [&resolved.files, &resolved.private_files, &self.converted_from]
            .map(Vec::as_slice)
            .concat();
        if !self.converted_from.is_empty() {
            inputs.push(base.join(".env.local"));
        }
        for file in inputs.iter().filter(|file| !file.is_dir()) {
            scope.config.extend(real(file).into_iter().chain(file.canonicalize()));
        }
        // The output of this command may be redirected into the project.
        let mut written =
            vec![context.paths.dir().to_owned(), "/dev/stdout".into(), "/dev/stderr".into()];
        written.extend(StatePaths::home());
        let shape = &context.loaded.shape;
        written.extend(shape.run_settings().backups.values().map(|backup| base.join(&backup.to)));
        scope.excluded = written
            .iter()
            .filter_map(|path| path.canonicalize().ok().or_else(|| real(path)))
            .collect_tree();
        Ok(scope)
    }
}

/// `file` in the real path of its folder, if that exists.
fn real(file: &Path) -> Option<PathBuf> {
    let file = driver_config::absolute_path(file);
    Some(file.parent()?.canonicalize().ok()?.join(file.file_name()?))
}

fn unwritable(path: &Path, error: &io::Error) -> Failure {
    Failure::new(Exit::Journal, format!("cannot write {}: {error}", path.display())).hint(DISK_HINT)
}

/// Each save would be a deploy there, and Ctrl-C an outage.
fn refuse_server(context: &Context) -> Result<(), Failure> {
    let host = context.config.resolved.as_ref().and_then(|file| file.driver.host.as_ref());
    let with_hosts = context.loaded.providers.iter().find(|(_, provider)| {
        let factory = context.catalogue.get(&provider.kind);
        factory.is_some_and(|factory| !factory.sites(&provider.options).is_empty())
    });
    let reason = if let Some(host) = host {
        format!("its driver is on the server {host}")
    } else if let Some((name, _)) = with_hosts {
        format!("provider `{name}` puts its nodes on servers")
    } else if context.is_in_etcd() || context.configured_cluster()?.is_some() {
        "several machines share its journal".to_owned()
    } else if remote_command::moved_path(&context.paths).exists() {
        "its driver has moved to a server".to_owned()
    } else {
        return Ok(());
    };
    let message = format!(
        "`dev` is for a run on this machine, and refuses `{}`: {reason}",
        context.loaded.shape.run
    );
    let hint = "use a file for this machine; if you have none, `levelhead init --project dev.toml` writes one";
    Err(Failure::new(Exit::Refused, message).hint(hint))
}
