//! What the driver knows of its gateways and certificates. It is in a file beside the services'
//! directories, so that `status` finds it without a driver too.

use std::{collections::BTreeMap, fs, io, path::Path};

use executor_util::atomic_file;
use reconciler_model::{id::RevisionDigest, time::Timestamp};
use serde::{Deserialize, Serialize};

/// No service has a name with a dot.
const FILE: &str = "gateways.json";
/// The upper bounds of the latency buckets, in milliseconds.
pub const LATENCY_BOUNDS: [u64; 11] = [5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000];
/// The length of a [`Period`].
pub const PERIOD_SECONDS: u64 = 10;
/// The number of periods that a gateway remembers.
pub const PERIODS: u64 = 18;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GatewayStatus {
    pub domains: BTreeMap<String, DomainStatus>,
    /// A problem of each service that has one.
    pub warnings: BTreeMap<String, String>,
    /// The requests of each service, by the host that took them.
    pub counts: BTreeMap<String, BTreeMap<String, Counts>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DomainStatus {
    /// True once the ingress has its route and, for HTTPS, its certificate.
    pub is_served: bool,
    pub valid_until: Option<Timestamp>,
    pub problem: Option<String>,
    pub retry_at: Option<Timestamp>,
    /// The path of the local authority's certificate, if that signed it.
    pub authority: Option<String>,
}

/// The HTTP requests that one gateway has answered for one service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Counts {
    /// By the first digit of the status, from 1 to 5.
    pub classes: [u64; 5],
    /// By the first of [`LATENCY_BOUNDS`] within which the response began. Slower ones are in none.
    pub latencies: [u64; LATENCY_BOUNDS.len()],
    /// The sum of all latencies.
    pub micros: u64,
    /// The latest requests of visitors, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub recent: Vec<Period>,
}

/// The requests that one revision has answered in one period.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Period {
    /// The number of periods between 1970 and this one.
    pub number: u64,
    /// `None` for requests that no node has answered.
    pub revision: Option<RevisionDigest>,
    pub requests: u64,
    pub errors: u64,
    /// As in [`Counts::latencies`].
    pub latencies: [u64; LATENCY_BOUNDS.len()],
}

impl Counts {
    /// The entry of `revision` in period `number`. Adding one drops those that are too old.
    pub fn period(&mut self, number: u64, revision: Option<RevisionDigest>) -> &mut Period {
        let is_wanted = |period: &Period| period.number == number && period.revision == revision;
        let index = self.recent.iter().rposition(is_wanted).unwrap_or_else(|| {
            // Later ones are left from before the clock was set back.
            self.recent
                .retain(|period| period.number <= number && number - period.number < PERIODS);
            self.recent.push(Period { number, revision, ..Period::default() });
            self.recent.len() - 1
        });
        &mut self.recent[index]
    }
}

impl GatewayStatus {
    /// `dir` is the directory of all services.
    pub fn read(dir: &Path) -> Self {
        let bytes = fs::read(dir.join(FILE)).unwrap_or_default();
        serde_json::from_slice(&bytes).unwrap_or_default()
    }

    pub fn write(&self, dir: &Path) -> io::Result<()> {
        if *self == Self::default() {
            return atomic_file::if_found(fs::remove_file(dir.join(FILE))).map(drop);
        }
        executor_volume::create_private_dir(dir)?;
        atomic_file::replace_unsynced(&dir.join(FILE), &serde_json::to_vec(self)?)
    }
}
