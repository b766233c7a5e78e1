//! The document that a test has in the journal for as long as it may have nodes.

use driver_config::ProviderDecl;
use driver_protocol::status::ProviderTestView;
use executor_util::documents::Documents;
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
}

impl Record {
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

/// The tests that may have nodes, according to the run's `documents`. It blocks.
pub fn open_tests(documents: &Documents) -> Vec<ProviderTestView> {
    Record::all(documents).into_iter().map(view).collect()
}

fn view(record: Record) -> ProviderTestView {
    ProviderTestView {
        document: record.document(),
        provider: record.provider,
        started_at: record.started_at,
        problem: record.problem,
    }
}
