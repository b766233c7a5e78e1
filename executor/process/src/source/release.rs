//! Makes the directory of a release, with its links to the install and to volumes.

use std::{
    ffi::{OsStr, OsString},
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::Instant,
};

use executor_plugin::{Preparation, Stage, StageSink, permit::Permit};
use executor_source::{InstallCopy, Snapshot, Trees, install_key, tree_of};
use executor_volume::create_private_dir;
use reconciler_model::{
    desired::NodeSpec,
    effect::NodeRequest,
    id::{GroupId, LogicalNodeId},
    release::Install,
};

use super::setup::{Setup, Step, end_interrupted};
use crate::{
    context::ProcessContext, error::Problem, lease::files::parse_lease_name,
    os::exit_status::deadline_in, volume::Attached,
};

/// The key of the directory of `spec`, if it has `boot.source`.
pub(crate) fn key_of(spec: &NodeSpec) -> Option<String> {
    spec.source().and_then(|_| tree_of(spec))
}

/// Makes the directory of a release before any of its nodes exists.
pub(crate) fn prepare(
    provider: &ProcessContext,
    permit: &Permit,
    request: &Preparation,
    report: &StageSink,
) -> Result<(), Problem> {
    let (Some(key), state_dir) = (key_of(&request.spec), &provider.env.state_dir) else {
        return Ok(());
    };
    create_private_dir(state_dir).map_err(Problem::io("create", state_dir))?;
    provider
        .sources
        .note_release(&request.group, &key)
        .map_err(Problem::io("write to", state_dir))?;
    let setup = Setup {
        provider,
        spec: &request.spec,
        secrets: provider.env.secrets.of_setup(),
        slot: &first_slot(state_dir, &request.group),
        deadline: deadline_in(request.timeout),
        permit: Some(permit),
    };
    ensure(&setup, report.as_ref())
}

/// Makes the directory of a node unless it is ready, and links it to the node's `volumes`.
pub(crate) fn before_create(
    provider: &ProcessContext,
    request: &NodeRequest,
    volumes: &Attached,
    deadline: Instant,
) -> Result<(), Problem> {
    let NodeRequest { spec, slot, .. } = request;
    let secrets = provider.env.secrets.of(request.revision);
    ensure(&Setup { provider, spec, secrets, slot, deadline, permit: None }, &|_| ())?;
    let Some(key) = key_of(spec) else { return Ok(()) };
    let sources = &provider.sources;
    for mount in spec.volume_mounts() {
        let (Some(path), Some(volume)) = (&mount.path, volumes.paths.get(mount.name.as_str()))
        else {
            continue;
        };
        let writer = (!mount.read_only).then_some(&slot.group);
        let linked =
            sources.link_volume(&key, (Path::new(path), Path::new(volume)), writer, deadline);
        linked.map_err(Problem::io("link a volume to", sources.path(&key).join(path)))?;
    }
    sources.note_use(&slot.group, &key).map_err(Problem::io("write to", sources.root()))
}

/// The directory that a node with `boot.source` runs from: its release, or its run's copy of that.
pub(crate) fn directory(
    provider: &ProcessContext,
    spec: &NodeSpec,
    data: &Path,
) -> Result<Option<PathBuf>, Problem> {
    let Some(key) = key_of(spec) else { return Ok(None) };
    if let Some(run) = spec.workdir_of_run() {
        let id = spec.source().and_then(|source| source.snapshot).unwrap_or_default();
        let snapshot =
            provider.snapshots.read(&id).map_err(Problem::io("read the snapshot", &id))?;
        let is_code =
            |path: &Path| snapshot.as_ref().is_none_or(|code| code.has(&path.to_string_lossy()));
        provider
            .sources
            .ensure_workdir(&key, data, run, &is_code)
            .map_err(Problem::io("copy the code to", data))?;
    }
    Ok(Some(Trees::workdir(&key, data).unwrap_or_else(|| provider.sources.path(&key))))
}

/// `path`, after the folders of programs that `boot.install` has created in `dir`.
pub(crate) fn search_path(spec: &NodeSpec, dir: &Path, path: &OsStr) -> OsString {
    let mut all = OsString::new();
    let install = spec.source().and_then(|source| source.install);
    for created in install.into_iter().flat_map(|install| install.creates) {
        for programs in ["bin", ".bin"].map(|name| dir.join(&created).join(name)) {
            if programs.is_dir() {
                all.push(programs);
                all.push(":");
            }
        }
    }
    all.push(path);
    all
}

fn ensure(setup: &Setup<'_>, report: &dyn Fn(Stage)) -> Result<(), Problem> {
    let Setup { provider, spec, deadline, .. } = *setup;
    let Some(source) = spec.source() else { return Ok(()) };
    let (Some(id), Some(key)) = (&source.snapshot, key_of(spec)) else {
        return Err(Problem::Invalid(
            "`boot.source` has no snapshot; run `levelhead up`".to_owned(),
        ));
    };
    if provider.sources.is_ready(&key) {
        return Ok(());
    }
    let fill = |dir: &Path, lock: &File| {
        report(Stage::Unpacking);
        fs::create_dir_all(provider.sources.cache())?;
        let snapshot = provider.snapshots.list(id)?;
        provider.sources.unpack(&provider.snapshots, &snapshot, dir)?;
        if source.install.is_none() && source.setup.is_empty() {
            return Ok(());
        }
        report(Stage::Setup);
        let log = &setup.new_log()?;
        let mut copies = Vec::new();
        match &source.install {
            // Its result would refer to the code beside it, and no other release could use it.
            Some(install) if install.inputs.iter().any(|input| input == ".") => {
                run_install(setup, install, dir, lock, log)?;
            }
            Some(install) => {
                let installed = reuse_install(setup, &key, install, &snapshot, log)?;
                for path in install.creates.iter().map(Path::new) {
                    let copy = provider.sources.install_copy(&key, &installed, path)?;
                    if source.setup.is_empty() {
                        copy.link()?;
                    } else {
                        copies.push(copy.lend()?);
                    }
                }
            }
            None => {}
        }
        if !source.setup.is_empty() {
            setup.run(&Step { key: "boot.setup", argv: &source.setup, dir, lock, log })?;
        }
        copies.into_iter().rev().try_for_each(InstallCopy::take_back)?;
        for path in spec.volume_mounts().into_iter().filter_map(|mount| mount.path) {
            provider.sources.keep_built(&key, Path::new(&path), &snapshot)?;
        }
        Ok(())
    };
    provider.sources.ensure(&key, deadline, end_interrupted, fill).map_err(|failed| match failed {
        Failed::Setup(problem) => problem,
        Failed::Files(error) => Problem::Workload(format!("cannot unpack `boot.source`: {error}")),
    })
}

fn run_install(
    setup: &Setup<'_>,
    install: &Install,
    dir: &Path,
    lock: &File,
    log: &Path,
) -> Result<(), Failed> {
    setup.run(&Step { key: "boot.install", argv: &install.command, dir, lock, log })?;
    let Some(missing) = install.creates.iter().find(|path| !dir.join(path).exists()) else {
        return Ok(());
    };
    Err(Failed::Setup(Problem::Workload(format!("`boot.install` did not create `{missing}`"))))
}

/// Runs `install` unless it has run with the same inputs, and keeps its directory for `key`. Returns that.
fn reuse_install(
    setup: &Setup<'_>,
    key: &str,
    install: &Install,
    snapshot: &Snapshot,
    log: &Path,
) -> Result<PathBuf, Failed> {
    let provider = setup.provider;
    let installs = provider.sources.installs();
    let inputs = snapshot.clone().only(&install.inputs);
    // Another `PATH` may select another runtime, which cannot load modules that were compiled earlier.
    let mut identity = install.clone();
    identity.command.extend(setup.spec.boot.env.get("PATH").cloned());
    let own = install_key(&identity, &inputs);
    installs.hold(key, &own)?;
    installs.ensure(&own, setup.deadline, end_interrupted, |dir, lock| {
        provider.sources.discard_spares()?;
        provider.snapshots.write_out(&inputs, dir)?;
        run_install(setup, install, dir, lock, log)
    })?;
    Ok(installs.path(&own))
}

#[derive(Debug, thiserror::Error)]
enum Failed {
    #[error(transparent)]
    Files(#[from] io::Error),
    #[error(transparent)]
    Setup(#[from] Problem),
}

/// The slot whose logs a person would read first: the lowest one on this machine.
fn first_slot(state_dir: &Path, group: &GroupId) -> LogicalNodeId {
    let entries = fs::read_dir(state_dir).into_iter().flatten().flatten();
    let slots = entries.filter_map(|entry| Some(parse_lease_name(entry.file_name().to_str()?)?.0));
    let lowest = slots.filter(|slot| slot.group == *group).min();
    lowest.unwrap_or_else(|| LogicalNodeId::new(group.clone(), 0))
}
