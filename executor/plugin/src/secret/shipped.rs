//! A secret on its way from the driver to a host, which reads none itself.

use reconciler_core::desired::SecretRef;
use serde::{Deserialize, Serialize};

/// A secret as the driver read it. It may be written only to an SSH channel, and has no `Debug`.
#[derive(Clone, Serialize, Deserialize)]
pub struct Shipped {
    pub(super) reference: SecretRef,
    /// The value, or the reason why it cannot be read.
    pub(super) value: Result<String, String>,
    /// The value with the last line ending of its file, if it is used as a file.
    pub(super) whole: Option<String>,
}
