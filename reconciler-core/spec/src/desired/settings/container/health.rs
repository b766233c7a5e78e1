//! A container's health check, and the readiness probe that follows it.
//!
//! Only the provider knows whether an image has a health check. A group that uses one therefore
//! always has the probe, and the probe applies only to nodes whose lease says that they are checked.

use alloc::{format, string::String, vec::Vec};

use super::words;
use crate::{
    desired::{NodeSpec, Probe, ProbeCheck},
    time::Millis,
};

/// The provider answers from what the engine last reported, so asking often is cheap.
const POLL_INTERVAL: Millis = Millis::new(500);

/// Changes to an image's `HEALTHCHECK`. An empty or missing value keeps the image's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct HealthCheck {
    /// The check as the engine takes it: `CMD` and its arguments, `CMD-SHELL` and a line, or `NONE`.
    pub test: Vec<String>,
    /// The time between checks.
    pub interval: Option<Millis>,
    /// The time after which a check has failed.
    pub timeout: Option<Millis>,
    /// The time after the start in which failures do not count.
    pub start_period: Option<Millis>,
    /// The number of consecutive failures that make the container unhealthy.
    pub retries: Option<u32>,
}

impl HealthCheck {
    /// The value of [`Self::test`] that turns the check off.
    pub const OFF: &str = "NONE";

    /// True if the engine runs no check, whatever the image says.
    pub fn is_off(&self) -> bool {
        self.test.first().is_some_and(|word| word == Self::OFF)
    }

    pub(super) fn stored(&self) -> impl Iterator<Item = (String, String)> {
        let millis = |length: Option<Millis>| length.map(|length| format!("{}ms", length.get()));
        let values = [
            ("command", (!self.test.is_empty()).then(|| words::join(&self.test))),
            ("interval", millis(self.interval)),
            ("timeout", millis(self.timeout)),
            ("start_period", millis(self.start_period)),
            ("retries", self.retries.map(|retries| format!("{retries}"))),
        ];
        values.into_iter().filter_map(|(key, value)| Some((key.into(), value?)))
    }

    pub(super) fn from_stored(spec: &NodeSpec) -> Self {
        let get = |key: &str| spec.setting(&format!("healthcheck.{key}"));
        let millis = |key: &str| get(key)?.strip_suffix("ms")?.parse().ok().map(Millis::new);
        Self {
            test: words::split(get("command").unwrap_or_default()),
            interval: millis("interval"),
            timeout: millis("timeout"),
            start_period: millis("start_period"),
            retries: get("retries").and_then(|text| text.parse().ok()),
        }
    }
}

impl Probe {
    /// The readiness probe that passes while the engine reports the container healthy. It is an
    /// `exec` probe without a command, which a file cannot declare.
    pub const fn engine_health() -> Self {
        let mut probe = Self::new(ProbeCheck::Exec { argv: Vec::new() });
        (probe.interval, probe.failures) = (POLL_INTERVAL, 1);
        probe
    }

    /// True for [`Self::engine_health`].
    pub const fn is_engine_health(&self) -> bool {
        matches!(&self.check, ProbeCheck::Exec { argv } if argv.is_empty())
    }
}
