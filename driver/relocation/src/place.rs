//! The mark that leads from a machine that has had a run to the one that has it now.

use std::fmt;

use executor_plugin::ProviderOptions;
use executor_remote::link::Target;
use serde::{Deserialize, Serialize};

/// The file in a state directory that has the [`Place`]. No driver starts beside it.
pub const MARK: &str = "moved.json";

/// A machine that can have a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Place {
    /// `options` are the SSH options with which it was last reached.
    Server { target: Target, options: ProviderOptions },
    /// The machine of a checkout, by its id.
    Machine { id: String, name: String },
}

impl Place {
    pub fn is_server(&self, address: &Target) -> bool {
        matches!(self, Self::Server { target, .. } if target == address)
    }

    /// True if both have the same address, whatever their options.
    pub fn is_same_server(&self, other: &Self) -> bool {
        matches!(other, Self::Server { target, .. } if self.is_server(target))
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server { target, .. } => target.fmt(f),
            Self::Machine { name, .. } => f.write_str(name),
        }
    }
}
