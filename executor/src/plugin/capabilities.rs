//! The features and limits that a provider declares.

use std::time::Duration;

/// Whether a provider itself refuses a stale controller (D11).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fencing {
    /// It refuses a fence lower than the highest that it has seen.
    Enforced,
    /// It only records the fence.
    Advisory,
}

/// How often a provider may be called (C7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rate {
    /// Calls per second over time.
    pub per_second: u32,
    /// Calls at once after a quiet time.
    pub burst: u32,
}

/// What a provider can do; bound into plan hashes through [`Capabilities::digest_text`].
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a thing of its own that is there or not"
)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Capabilities {
    /// The kind of provider.
    pub kind: &'static str,
    /// The version of its behaviour.
    pub version: u32,
    /// Whether it refuses a stale controller.
    pub fencing: Fencing,
    /// How long after its creation a thing may still lack in a listing (C3); zero if listings are exact.
    pub visibility: Duration,
    /// How often it is listed without any other reason.
    pub listing_period: Duration,
    /// How often it may be called; `None` where nothing limits it. Changes no plan, so no part of the digest.
    pub rate: Option<Rate>,
    /// True if it can run images; others refuse a spec that names one.
    pub images: bool,
    /// True if it honours requests for processors, memory, disk or graphics processors.
    pub resources: bool,
    /// True if it runs hooks; others refuse a group that declares one.
    pub hooks: bool,
    /// True if it asks workloads by commands; others refuse a group that declares such a probe. Changes no plan, so no
    /// part of the digest.
    pub probes: bool,
    /// True if its nodes can be run by agents; others refuse a group that joins by them. Changes no plan, so no part of the
    /// digest.
    pub agents: bool,
    /// True if it hands secrets to nodes; others refuse a group that declares one.
    pub secrets: bool,
    /// What it mounts into a node that is made now, a line each. Follows from its options, so no part of the digest.
    pub mounts: Vec<String>,
}

impl Capabilities {
    /// The capabilities of a minimal provider: version 1, advisory fencing, exact listings every 15
    /// seconds, no rate limit and no optional features.
    pub const fn new(kind: &'static str) -> Self {
        Self {
            kind,
            version: 1,
            fencing: Fencing::Advisory,
            visibility: Duration::ZERO,
            listing_period: Duration::from_secs(15),
            rate: None,
            images: false,
            resources: false,
            hooks: false,
            probes: false,
            agents: false,
            secrets: false,
            mounts: Vec::new(),
        }
    }

    /// The capabilities as one line, equal for equal capabilities.
    pub fn digest_text(&self) -> String {
        format!(
            "{} v{} fencing={} visibility={}ms images={} resources={}{}{}",
            self.kind,
            self.version,
            match self.fencing {
                Fencing::Enforced => "enforced",
                Fencing::Advisory => "advisory",
            },
            self.visibility.as_millis(),
            self.images,
            self.resources,
            if self.hooks { " hooks=true" } else { "" },
            if self.secrets { " secrets=true" } else { "" },
        )
    }
}
