//! Remembers which directory on a host has the run's leases.
//!
//! A host that was reinstalled, wiped or swapped for another machine has none of the leases, yet
//! they may still run somewhere. Its responses count only after an operator has confirmed it.

use std::{fs, io, path::PathBuf};

use executor_plugin::{atomic_file::write_state, volume::error::if_found};
use serde::{Deserialize, Serialize};

/// It exists from before the first create until the host is seen to have no leases.
#[derive(Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    /// `None` accepts any identity.
    pub(super) identity: Option<String>,
    /// True if an operator declared that leases from earlier identities are gone.
    pub(super) confirmed: bool,
}

pub(super) struct RecordFile {
    pub(super) dir: PathBuf,
    pub(super) name: String,
}

impl RecordFile {
    /// Reads the file every time, because `provider confirm` runs in another process.
    pub(super) fn read(&self) -> io::Result<Option<Record>> {
        let bytes = if_found(fs::read(self.dir.join(&self.name)))?;
        Ok(bytes.map(|bytes| serde_json::from_slice(&bytes)).transpose()?)
    }

    pub(super) fn write(&self, record: &Record) -> io::Result<()> {
        write_state(&self.dir.join(&self.name), &serde_json::to_vec(record)?)
    }

    /// Records `identity`, unless that is done.
    pub(super) fn bind(&self, identity: &str) -> io::Result<()> {
        let record = self.read()?.unwrap_or_default();
        if record.identity.is_some() {
            return Ok(());
        }
        self.write(&Record { identity: Some(identity.to_owned()), ..record })
    }

    pub(super) fn remove(&self) {
        // A record that stays only makes a later change of the host need a confirmation.
        drop(executor_plugin::mirror::remove(&self.dir.join(&self.name)));
    }
}
