//! The reasons that a plan cannot be made.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};

use crate::{drift::Drift, plan::graph::steps::GraphError};

/// A plan could not be made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProjectError {
    /// The predicted state never converges.
    #[error("planning did not converge in {rounds} rounds ({slot} kept changing); this is a bug")]
    NeverSettles {
        /// The number of rounds that were run.
        rounds: u64,
        /// A slot that was still changing.
        slot: String,
    },
    /// The steps do not form an acyclic graph.
    #[error("the plan's steps have inconsistent dependencies")]
    Graph(#[source] GraphError),
    /// The plan would change a group with drift that an operator must resolve first.
    #[error("{}", first_drift(drifts))]
    Refused {
        /// The blocking drift, sorted. Never empty.
        drifts: Vec<Drift>,
    },
}

fn first_drift(drifts: &[Drift]) -> String {
    let first = drifts.first().map(ToString::to_string).unwrap_or_default();
    match drifts.len().saturating_sub(1) {
        0 => first,
        more => format!("{first}; and {more} more"),
    }
}
