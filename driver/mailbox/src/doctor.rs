//! The requests of `doctor`, and the driver's response.

use driver_sections::ProviderDecl;
use reconciler_core::{
    desired::ClusterShape,
    id::{ProviderName, Uuid},
};
use serde::{Deserialize, Serialize};

pub const ROUTE: &str = "/v1/doctor";

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Call {
    Start(Box<TestRequest>),
    Poll(Uuid),
    /// Ends the checks, and destroys their nodes.
    Cancel(Uuid),
}

/// A test of a provider of the client's file, which need not have been applied.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TestRequest {
    /// A new UUID, which becomes the run of the test nodes.
    pub id: Uuid,
    pub provider: ProviderName,
    pub declaration: ProviderDecl,
    #[serde(deserialize_with = "executor_util::json::via_bytes")]
    pub file: ClusterShape,
    pub who: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Progress {
    /// False once the nodes are gone, or the first try to destroy them has failed.
    pub is_running: bool,
    /// Empty unless the suite has run to its end.
    pub checks: Vec<CheckResult>,
    /// The reason that the suite could not run.
    pub error: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CheckResult {
    pub name: String,
    pub cites: Vec<String>,
    pub verdict: Verdict,
    pub why: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    Passed,
    Failed,
    Skipped,
}
