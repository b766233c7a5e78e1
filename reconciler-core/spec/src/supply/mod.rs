//! Supply-chain checks: the policy for images, and the judgement of evidence against it.

mod evidence;
mod judge;
mod verdict;

pub use evidence::{Claim, Evidence, Scan, SignedBy, Statement};
pub use verdict::{Finding, ImageVerdict};

pub use crate::desired::settings::supply::{
    Exception, Identity, SbomFormat, Severity, Supply, VulnerabilityLimit,
};
