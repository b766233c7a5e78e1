//! Chooses the Engine API version that every request names in its path.

use std::fmt;

use serde_json::Value;

use crate::error::EngineError;

/// The version of Docker Engine 20.10. Pinning it keeps newer engines from changing the format of
/// their responses.
const PREFERRED: ApiVersion = ApiVersion(1, 41);

/// A major and a minor version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ApiVersion(u32, u32);

impl ApiVersion {
    /// The supported version that is nearest to the preferred one, given the response to `GET
    /// /version`.
    pub(super) fn negotiate(server: &Value) -> Self {
        let read = |field: &str| {
            let (major, minor) = server.get(field)?.as_str()?.split_once('.')?;
            Some(Self(major.parse().ok()?, minor.parse().ok()?))
        };
        let version = read("MinAPIVersion").map_or(PREFERRED, |oldest| oldest.max(PREFERRED));
        read("ApiVersion").map_or(version, |newest| newest.min(version))
    }
}

impl fmt::Display for ApiVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

/// True if the engine refused a request because of its API version.
pub(super) fn is_rejected(error: &EngineError) -> bool {
    // tidy: reads the messages of the Docker Engine
    matches!(error, EngineError::Refused { status: 400, message } if message.contains("supported API version"))
}
