//! Ties a provider whose nodes run on the driver's own machine to that machine.
//!
//! On any other machine, the provider would report those nodes as gone. The tie is made when a
//! driver starts to lead, and can move only while the provider holds nothing.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use executor_plugin::FENCE_FILE;
use reconciler_core::id::ProviderName;
use ring::rand::{SecureRandom as _, SystemRandom};
use serde::{Deserialize, Serialize};

use crate::{options::Options, private_file};

/// A state directory, which stands for its machine.
#[derive(Serialize, Deserialize)]
struct Machine {
    id: String,
    /// Text for messages; not compared.
    place: String,
}

/// The tie of one provider.
pub(super) struct Tie {
    dir: PathBuf,
    file: PathBuf,
}

impl Tie {
    /// `None` unless the provider is local, and its run is or was shared.
    fn of(options: &Options, name: &ProviderName) -> Option<Self> {
        let dir = options.paths.dir();
        let file = dir.join("backends").join(format!("{name}.machine"));
        let is_shared = file.exists() || executor_plugin::mirror::covers(dir);
        (is_shared && options.machine_local().contains(name))
            .then(|| Self { dir: dir.to_owned(), file })
    }

    /// The tie of a provider whose nodes or resources are on another machine.
    pub(super) fn foreign(options: &Options, name: &ProviderName, is_in_use: bool) -> Option<Self> {
        let tie = Self::of(options, name)?;
        // Before the run was shared, only the provider's own files show where it has worked.
        let was_here = !tie.file.exists() && options.paths.provider(name).join(FENCE_FILE).exists();
        (is_in_use && !was_here && !tie.is_here()).then_some(tie)
    }

    /// Ties a provider that is not [`foreign`](Self::foreign) to this machine. If that fails, the
    /// tie is returned, because a node that was created without it could be lost.
    pub(super) fn take(options: &Options, name: &ProviderName) -> Option<Self> {
        let tie = Self::of(options, name).filter(|tie| !tie.is_here())?;
        let error = tie.claim().err()?;
        tracing::error!(provider = %name, %error, "cannot tie the provider to this machine");
        Some(tie)
    }

    /// Describes the other machine. `None` once the provider is tied to this one.
    pub(super) fn elsewhere(&self) -> Option<String> {
        let place = || self.read().map_or_else(|| "another machine".to_owned(), |it| it.place);
        (!self.is_here()).then(place)
    }

    /// Ties the provider to this machine.
    pub(super) fn claim(&self) -> io::Result<()> {
        let id = match fs::read_to_string(id_file(&self.dir)) {
            Ok(id) => id,
            Err(error) if error.kind() == io::ErrorKind::NotFound => new_id(&self.dir)?,
            Err(error) => return Err(error),
        };
        let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
        let place = format!("{host}:{}", self.dir.display());
        private_file::replace(&self.file, &serde_json::to_vec(&Machine { id, place })?)
    }

    fn is_here(&self) -> bool {
        let id = fs::read_to_string(id_file(&self.dir)).ok();
        self.read().is_some_and(|machine| Some(machine.id) == id)
    }

    fn read(&self) -> Option<Machine> {
        serde_json::from_slice(&fs::read(&self.file).ok()?).ok()
    }
}

fn id_file(dir: &Path) -> PathBuf {
    dir.join("machine-id")
}

fn new_id(dir: &Path) -> io::Result<String> {
    let mut bytes = [0; 16];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map_err(|_none| io::Error::other("cannot generate random bytes"))?;
    let id = hex::encode(bytes);
    private_file::replace(&id_file(dir), id.as_bytes()).map(|()| id)
}
