//! What the runs of a job have done. It outlasts their nodes, which an expiry or a new price removes.
#![allow(missing_docs, reason = "internal")]

use crate::{
    desired::settings::job::{JobRun, Trial},
    id::{ProviderName, RevisionDigest},
    time::{Millis, Timestamp},
};
use alloc::{collections::BTreeMap, string::String, vec::Vec};
use serde::{Deserialize, Serialize};

/// One run that has results.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobHistory {
    pub run: JobRun,
    /// That of its first slot.
    pub repetition: u32,
    /// Its first result, and roughly its last.
    pub began: Timestamp,
    pub ended: Timestamp,
    pub trials: Vec<Trial>,
    /// By index.
    pub finished: BTreeMap<u32, Finished>,
}

/// A slot that has completed, and whose outputs are safe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finished {
    pub work: RevisionDigest,
    pub repetition: u32,
    pub provider: ProviderName,
    pub at: Timestamp,
    pub fetched: Option<Fetched>,
    pub gpu: Option<String>,
}

/// The last fetch of the outputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fetched {
    pub at: Timestamp,
    pub files: u64,
    pub bytes: u64,
}

impl JobHistory {
    pub const fn length(&self) -> Millis {
        self.ended.since(self.began)
    }
}
