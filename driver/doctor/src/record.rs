//! The document that a test has in the journal for as long as it may have nodes.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
};

use driver_mailbox::doctor::TestRequest;
use driver_protocol::status::ProviderTestView;
use driver_sections::ProviderDecl;
use executor_util::{documents::Documents, lock_file};
use reconciler_core::{
    id::{ProviderName, Uuid},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

const FOLDER: &str = "provider-tests";

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) id: Uuid,
    pub(crate) provider: ProviderName,
    /// The file may lose or change the provider before the nodes are gone.
    pub(crate) declaration: ProviderDecl,
    pub(crate) started_at: Timestamp,
    /// The reason that the last try to destroy the nodes has failed.
    pub(crate) problem: Option<String>,
    /// True if no driver could take the test, so that this record is among the [`files`].
    #[serde(default)]
    pub(crate) is_in_file: bool,
}

impl Record {
    pub(crate) fn new(request: &TestRequest, now: Timestamp) -> Self {
        Self {
            id: request.id,
            provider: request.provider.clone(),
            declaration: request.declaration.clone(),
            started_at: now,
            problem: None,
            is_in_file: false,
        }
    }

    pub(crate) fn document(&self) -> String {
        format!("{FOLDER}/{}", self.id)
    }

    pub(crate) fn all(documents: &Documents) -> Vec<Self> {
        let listed = documents.folder(FOLDER).list().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the open provider tests");
            Vec::new()
        });
        let mut records = Vec::new();
        for document in listed {
            match serde_json::from_slice(&document.content) {
                Ok(record) => records.push(record),
                Err(error) => tracing::warn!(%error, "cannot read {FOLDER}/{}", document.name),
            }
        }
        records
    }
}

pub(crate) fn folder(state_dir: &Path) -> PathBuf {
    state_dir.join("doctor")
}

pub(crate) fn files(state_dir: &Path) -> Documents {
    Documents::files(&folder(state_dir))
}

/// `None` while a command is using the [`files`].
pub(crate) fn lock_files(state_dir: &Path) -> io::Result<Option<File>> {
    lock_file::try_lock(&folder(state_dir).join("lock"))
}

/// The records of commands that were killed.
pub(crate) fn abandoned(state_dir: &Path) -> Vec<Record> {
    let records = Record::all(&files(state_dir));
    if !records.is_empty() && matches!(lock_files(state_dir), Ok(None)) {
        return Vec::new();
    }
    records
}

/// The tests that may have nodes, according to the run's `documents` and its state directory. It blocks.
pub fn open_tests(documents: &Documents, state_dir: &Path) -> Vec<ProviderTestView> {
    [documents, &files(state_dir)].into_iter().flat_map(Record::all).map(view).collect()
}

fn view(record: Record) -> ProviderTestView {
    ProviderTestView {
        document: record.document(),
        provider: record.provider,
        started_at: record.started_at,
        problem: record.problem,
    }
}
