//! Checks images against the run's [supply policy](reconciler_model::supply::Supply).
//!
//! The program `cosign` verifies all signatures. Its exit status alone is never trusted: its output
//! is parsed, and `reconciler-core` judges that.

mod cosign;
mod gate;
mod parse;
mod subject;
mod verifier;

pub use gate::SupplyGate;
pub use subject::Subject;
pub use verifier::Verifier;
