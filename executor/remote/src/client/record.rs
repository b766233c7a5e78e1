//! Remembers which directory on a host has the run's leases.
//!
//! A host that was reinstalled, wiped or swapped for another machine has none of the leases, yet
//! they may still run somewhere. Its responses count only after an operator has confirmed it.

use std::io;

use executor_util::documents::{Documents, Queued};
use serde::{Deserialize, Serialize};

/// It exists from before the first create until the host is seen to have no leases.
#[derive(Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    /// `None` accepts any identity.
    pub(super) identity: Option<String>,
    /// True if an operator declared that leases from earlier identities are gone.
    pub(super) confirmed: bool,
}

pub(super) struct StoredRecord {
    pub(super) documents: Documents,
    pub(super) name: String,
}

impl StoredRecord {
    /// Reads it every time, because `provider confirm` runs in another process.
    pub(super) fn read(&self) -> io::Result<Option<Record>> {
        self.documents.get_json(&self.name)
    }

    /// This blocks, so it is only for a command.
    pub(super) fn write(&self, record: &Record) -> io::Result<()> {
        self.documents.put_json(&self.name, record)
    }

    /// Records `identity`, unless that is done.
    pub(super) fn bind(&self, identity: &str) -> Queued<()> {
        let name = self.name.clone();
        let identity = Some(identity.to_owned());
        self.documents.submit(move |documents| {
            let record: Record = documents.get_json(&name)?.unwrap_or_default();
            if record.identity.is_some() {
                return Ok(());
            }
            documents.put_json(&name, &Record { identity, ..record })
        })
    }

    /// If this fails, a later change of the host needs a confirmation.
    pub(super) fn remove(&self) -> Queued<()> {
        self.documents.remove_async(&self.name)
    }
}
