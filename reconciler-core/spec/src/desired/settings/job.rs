//! The keys `together`, `outputs` and `release_after`.
#![allow(missing_docs, reason = "internal")]

use alloc::{borrow::ToOwned as _, string::String};

use serde::{Deserialize, Serialize};

use crate::{
    canonical::Canon,
    desired::{NodeSpec, compact_serde::is_default},
    time::Millis,
};

/// What happens to the results and the machine of a job. A change replaces no node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobTerms {
    #[serde(skip_serializing_if = "is_default")]
    pub outputs: Option<Outputs>,
    /// How long a rented machine is kept after its job has ended.
    #[serde(skip_serializing_if = "is_default")]
    pub release_after: Option<Millis>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outputs {
    /// A relative path in `{data}`.
    pub from: String,
    /// A folder on the driver's machine, which may be relative to that of the file.
    pub to: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub every: Option<Millis>,
}

impl JobTerms {
    pub(crate) fn canon(&self) -> Canon {
        let time = |time: Option<Millis>| time.map_or(Canon::Null, |it| Canon::num(it.get()));
        let outputs = self.outputs.as_ref().map_or(Canon::Null, |Outputs { from, to, every }| {
            Canon::list([Canon::text(from), Canon::text(to), time(*every)])
        });
        Canon::object([("outputs", outputs), ("release-after-ms", time(self.release_after))])
    }
}

#[doc(hidden)]
impl NodeSpec {
    /// The key of `together` among the [stored settings](Self::stored_settings).
    pub const TOGETHER: &str = "together";

    /// True if the nodes of its group start and stop as one.
    pub fn is_together(&self) -> bool {
        self.setting(Self::TOGETHER).is_some()
    }

    #[must_use]
    pub fn together(mut self) -> Self {
        self.set_setting(Self::TOGETHER, Some("true".to_owned()));
        self
    }
}
