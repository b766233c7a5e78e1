//! Changes to the machines of a run, as opposed to its workloads.

use serde::{Deserialize, Serialize};

/// A change that is requested with [`Edit::None`](super::Edit::None), since that type cannot gain
/// variants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "edit", rename_all = "kebab-case", deny_unknown_fields)]
#[non_exhaustive]
pub enum FleetEdit {}
