//! The servers' part in keeping the standbys of a run in etcd ready to take over.
//!
//! A standby gets the leader's files: the resolved file with the files that it names, the secrets,
//! the run's SSH key and the private keys. The checkout carries them.

use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use checkpoint::etcd;
use driver_config::delivered::{Delivered, SALT, SecretValues};
use executor_util::atomic_file::{self, if_found};
use executor_volume::create_private_dir;
use reconciler_core::{desired::NodeSpec, id::RevisionDigest, tree::CollectTree as _};

use super::{
    builds, project,
    serve::{Server, has_same, mode_of},
};
use crate::{
    code,
    error::{Outcome, cannot},
    front_end::Control,
    journal,
    messages::{Forecast, NamedFile, WantedFiles},
    remote_command::{NewSets, moved_path},
    wire::Call,
};

impl Server<'_> {
    pub(super) fn stop_driver(&self) -> Outcome {
        if self.home.delivered()?.is_none() {
            return Ok(());
        }
        let _lock = self.home.lock()?;
        self.runtime.block_on(self.context()?.control(Control::Stop))
    }

    pub(super) fn pause_driver(&mut self) -> Outcome {
        if self.home.delivered()?.is_some() && self.context()?.has_driver()? {
            self.is_paused = true;
            self.stop_driver()?;
        }
        Ok(())
    }

    pub(super) fn start_driver(&mut self) -> Outcome {
        self.is_paused = false;
        if self.home.delivered()?.is_none() || moved_path(&self.home.state()).exists() {
            return Ok(());
        }
        let _lock = self.home.lock()?;
        self.runtime.block_on(self.context()?.control(Control::Keep))
    }

    /// After `journal move`, gives the driver the file that names the journal's new store.
    pub(super) fn follow_journal(&self) -> Outcome {
        let Some(command) = self.command.as_ref().filter(|command| command.release.is_none())
        else {
            return Ok(());
        };
        let Some(sent) = &command.file else { return Ok(()) };
        let Some(kept) = self.home.delivered()? else { return Ok(()) };
        let Ok(location) = etcd::location(self.home.state().dir()) else { return Ok(()) };
        let fits = |file: &Delivered| {
            file.clone().into_resolved(&self.home.file()).store.mismatch(&location).is_none()
        };
        if fits(&kept) || !fits(sent) {
            return Ok(());
        }
        let _lock = self.home.lock()?;
        project::commit(&self.dir, command)?;
        // The file has not been deployed, and its standbys must wait for that.
        journal::remove(&self.dir.join(project::COMMITTED))
    }

    pub(super) fn foresee(&self) -> Outcome<Forecast> {
        let Some(command) = &self.command else {
            return Ok(Forecast { restarts_driver: false, sets: NewSets::default() });
        };
        let startup = |file: &Delivered| file.startup.clone();
        let kept = self.home.secrets();
        let restarts_driver = command.upgrades
            || command.has_new_access
            || self.home.delivered()?.as_ref().map(startup) != command.file.as_ref().map(startup)
            || command
                .secrets
                .differing(&kept)
                .any(|secret| !command.node_secrets.contains(secret));
        Ok(Forecast { restarts_driver, sets: command.sets.clone() })
    }

    pub(super) fn keep_sets(&self, sets: &NewSets) -> Outcome {
        let _lock = self.home.lock()?;
        sets.keep_in(&self.home.project()).map_err(cannot("keep the secrets"))
    }

    pub(super) fn shared_files(&self) -> Outcome<Vec<NamedFile>> {
        let _lock = self.home.lock()?;
        let failed = cannot("list the driver's files");
        let home = &self.home;
        let mut paths = vec![home.dir.join(SALT), home.drivers()];
        for entry in if_found(fs::read_dir(home.ssh())).map_err(&failed)?.into_iter().flatten() {
            paths.push(entry.map_err(&failed)?.path());
        }
        let keys = driver_documents::keys::of_driver(home.state().dir()).map_err(&failed)?;
        paths.extend(keys.keys().map(|name| home.state().dir().join(name)));
        if let Some(file) = home.delivered()? {
            let read = file.paths_in(&home.project()).map_err(&failed)?;
            paths.extend(read.iter().map(|path| home.project().join(path)));
            paths.push(home.file());
        }
        let mut files = Vec::new();
        for path in paths.iter().filter(|path| path.is_file()) {
            let content = fs::read(path).map_err(&failed)?;
            files.push(NamedFile {
                path: path.strip_prefix(&home.dir).unwrap_or(path).to_owned(),
                digest: RevisionDigest::of(&content).to_string(),
                is_executable: path.metadata().map_err(&failed)?.permissions().mode() & 0o100 != 0,
            });
        }
        Ok(files)
    }

    pub(super) fn send_shared(&self, path: &Path, call: &Call) -> Outcome {
        let content = fs::read(self.home.dir.join(path));
        call.send_content(&content.map_err(cannot(format!("read {}", path.display())))?)
    }

    /// Takes the leader's `files`, and makes sure that a driver of this build runs with them.
    pub(super) fn stand_by(&mut self, files: &[NamedFile], call: &mut Call) -> Outcome {
        let lock = self.home.lock()?;
        let startup_before = self.home.delivered()?.map(|file| file.startup);
        let secrets_before = self.home.secrets();
        self.receive_shared(files, call)?;
        journal::remove(&moved_path(&self.home.state()))?;
        let context = self.context()?;
        // A driver reads its settings and secrets only when it starts.
        let has_changed = self.home.delivered()?.map(|file| file.startup) != startup_before
            || self.home.secrets().differing(&secrets_before).next().is_some();
        let is_new_build = !builds::known(&self.home)?.contains(&self.hello.build);
        self.runtime.block_on(async {
            if is_new_build && context.is_upgrade_due().await? {
                context.control(Control::ReplaceBinary).await
            } else if has_changed {
                context.control(Control::Stop).await
            } else {
                Ok(())
            }
        })?;
        context.add_host_binaries();
        builds::note(&self.home, &self.hello.build)?;
        if let Some(shape) = journal::live_shape(self.home.state().dir()) {
            let needed: Vec<&NodeSpec> = code::specs(&shape).collect();
            project::prune_code(&self.home, &needed);
        }
        drop(lock);
        self.start_driver()
    }

    fn receive_shared(&self, files: &[NamedFile], call: &mut Call) -> Outcome {
        let differing =
            files.iter().enumerate().filter(|(_, file)| !has_same(&self.home.dir, file));
        let (positions, wanted): (Vec<usize>, Vec<&NamedFile>) = differing.unzip();
        call.send(&WantedFiles { positions })?;
        // Nothing is replaced unless all of them arrive.
        let mut contents = Vec::new();
        for _ in &wanted {
            contents.push(call.receive_content()?);
        }
        for (file, content) in wanted.into_iter().zip(contents) {
            let path = self.home.dir.join(&file.path);
            let failed = cannot(format!("write {}", path.display()));
            path.parent().map_or(Ok(()), create_private_dir).map_err(&failed)?;
            atomic_file::replace(&path, content.as_slice(), mode_of(file)).map_err(failed)?;
        }
        let names: BTreeSet<PathBuf> =
            files.iter().filter_map(|file| file.path.file_name()).map(PathBuf::from).collect_tree();
        let removed =
            SecretValues::remove_sets(&self.home.project(), |id| names.contains(Path::new(id)));
        removed.map_err(cannot("remove old secrets"))
    }
}
