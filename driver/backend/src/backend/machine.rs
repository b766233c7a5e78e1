//! Ties a provider whose nodes run on the driver's own machine to that machine.
//!
//! On any other machine, the provider would report those nodes as gone. The tie is made when a
//! driver starts to lead, and can move only while the provider holds nothing.

use std::{io, path::PathBuf};

use driver_documents::machine::{self, Machine};
use executor_plugin::FENCE_FILE;
use executor_util::documents::Documents;
use reconciler_core::id::ProviderName;

use crate::options::Options;

/// The tie of one provider.
pub(super) struct Tie {
    dir: PathBuf,
    documents: Documents,
    provider: ProviderName,
}

impl Tie {
    /// `None` unless the provider is local, and its run is or was shared.
    fn of(options: &Options, name: &ProviderName) -> Option<Self> {
        let (dir, documents) = (options.paths.dir().to_owned(), options.documents());
        let tie = Self { dir, documents, provider: name.clone() };
        let is_shared = tie.documents.is_shared() || tie.read().is_some();
        (is_shared && options.machine_local().contains(name)).then_some(tie)
    }

    /// The tie of a provider whose nodes or resources are on another machine.
    pub(super) fn foreign(options: &Options, name: &ProviderName, is_in_use: bool) -> Option<Self> {
        let tie = Self::of(options, name)?;
        // Before the run was shared, only the provider's own files show where it has worked.
        let was_here =
            tie.read().is_none() && options.paths.provider(name).join(FENCE_FILE).exists();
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
        match self.read() {
            Some(machine) => (!machine.is_here(&self.dir)).then_some(machine.place),
            None => Some("another machine".to_owned()),
        }
    }

    /// Ties the provider to this machine.
    pub(super) fn claim(&self) -> io::Result<()> {
        let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
        let place = format!("{host}:{}", self.dir.display());
        machine::claim(&self.documents, &self.dir, self.provider.as_str(), place)
    }

    fn is_here(&self) -> bool {
        self.elsewhere().is_none()
    }

    fn read(&self) -> Option<Machine> {
        Machine::of(&self.documents, self.provider.as_str())
    }
}
