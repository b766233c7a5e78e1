//! The reads of a run. Each is defined once, for embedded, attached and offline use.
//!
//! To add one, define its type here and answer it in `driver/api/src/query/answers.rs`. A verb then
//! calls `context.query(…)`, which asks the driver or, if none is running, reads the journal.

use std::{collections::BTreeMap, error::Error};

use executor_plugin::{BoxFuture, PullProgress};
use reconciler_core::{
    id::{LogicalNodeId, PassNumber},
    image::ImageLease,
    observed::gateways::{DomainCheck, Machine},
    problem::Problem,
    supply::ImageVerdict,
    time::Timestamp,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Map, Value};

use crate::{
    BundleView, CostView, EventsView, ExplainView, HostView, ImagesView, LimitsView,
    MaintenanceView, Moment, OrphansView, OutputView, PastView, ResourceView, RunView,
    TraceExportView, TraceView, UsageView, status,
};

/// A request that changes nothing.
///
/// Over HTTP it is a `GET`, so every token may send it. Its fields are the parameters of the URL,
/// and so must be strings, numbers, booleans or options of those.
pub trait Query: Clone + Serialize + DeserializeOwned + Send + Sync + 'static {
    type Answer: Serialize + DeserializeOwned + Send + 'static;

    /// The route. Use one under `/v1/query/`, unless `docs/reference/api.md` promises it to other
    /// programs.
    const PATH: &'static str;
    /// The field of the response that has the answer, unless the response is the answer itself.
    const FIELD: Option<&'static str> = None;

    /// The body of the response.
    fn encode(answer: &Self::Answer) -> serde_json::Result<Vec<u8>> {
        match Self::FIELD {
            Some(field) => serde_json::to_vec(&BTreeMap::from([(field, answer)])),
            None => serde_json::to_vec(answer),
        }
    }

    /// The inverse of [`Self::encode`].
    fn decode(body: &[u8]) -> serde_json::Result<Self::Answer> {
        let Some(field) = Self::FIELD else { return serde_json::from_slice(body) };
        let mut fields: Map<String, Value> = serde_json::from_slice(body)?;
        executor_util::json::from_value(&fields.remove(field).unwrap_or_default())
    }
}

/// A connection that answers `Q`, for a front end that does not link the driver.
pub trait Queryable<Q: Query>: Send + Sync {
    fn ask(&self, query: Q) -> BoxFuture<'_, Result<Q::Answer, Box<dyn Error + Send + Sync>>>;
}

/// Everything that `levelhead status` shows, from one snapshot.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Status;

impl Query for Status {
    type Answer = status::Status;
    const PATH: &'static str = "/v1/status";
}

/// The optional features alone. It builds no view of the nodes, so it may be polled.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Features;

impl Query for Features {
    type Answer = status::Features;
    const PATH: &'static str = "/v1/query/features";
}

/// The resources and the features, as [`Status`] has them.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Report;

impl Query for Report {
    type Answer = status::Report;
    const PATH: &'static str = "/v1/query/report";
}

/// The groups and nodes.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Run;

impl Query for Run {
    type Answer = RunView;
    const PATH: &'static str = "/v1/snapshot";
}

/// The volumes, networks and services.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Resources;

impl Query for Resources {
    type Answer = Vec<ResourceView>;
    const PATH: &'static str = "/v1/resources";
    const FIELD: Option<&'static str> = Some("resources");
}

/// The hourly price, the spend and the limits. `None` for a run that has none.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Cost;

impl Query for Cost {
    type Answer = Option<CostView>;
    const PATH: &'static str = "/v1/cost";
    const FIELD: Option<&'static str> = Some("cost");
}

/// The restart budget and the retention limits.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Limits;

impl Query for Limits {
    type Answer = LimitsView;
    const PATH: &'static str = "/v1/limits";
}

/// The maintenance windows and the deferred change. `None` for a run without windows.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Maintenance;

impl Query for Maintenance {
    type Answer = Option<MaintenanceView>;
    const PATH: &'static str = "/v1/maintenance";
    const FIELD: Option<&'static str> = Some("maintenance");
}

/// The driver's last verdict on each image that is wanted.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Supply;

impl Query for Supply {
    type Answer = Vec<ImageVerdict>;
    const PATH: &'static str = "/v1/supply";
    const FIELD: Option<&'static str> = Some("images");
}

/// The releases, oldest first.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct History;

impl Query for History {
    type Answer = Vec<crate::history::HistoryEntry>;
    const PATH: &'static str = "/v1/query/history";
    const FIELD: Option<&'static str> = Some("releases");
}

/// The support bundles that still exist, oldest first.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Bundles;

impl Query for Bundles {
    type Answer = Vec<BundleView>;
    const PATH: &'static str = "/v1/support";
    const FIELD: Option<&'static str> = Some("bundles");
}

/// The images that the run uses or has pulled. It asks the engines.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Images;

impl Query for Images {
    type Answer = ImagesView;
    const PATH: &'static str = "/v1/images";
}

/// The leases on images. It asks no engine.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct ImageLeases;

impl Query for ImageLeases {
    type Answer = Vec<ImageLease>;
    const PATH: &'static str = "/v1/images/leases";
    const FIELD: Option<&'static str> = Some("leases");
}

/// The image pulls in progress.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Pulls;

impl Query for Pulls {
    type Answer = Vec<PullProgress>;
    const PATH: &'static str = "/v1/pulls";
    const FIELD: Option<&'static str> = Some("pulls");
}

/// The hosts of the run's providers.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Hosts;

impl Query for Hosts {
    type Answer = Vec<HostView>;
    const PATH: &'static str = "/v1/hosts";
    const FIELD: Option<&'static str> = Some("hosts");
}

/// The orphans, with their age and cost.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Orphans;

impl Query for Orphans {
    type Answer = OrphansView;
    const PATH: &'static str = "/v1/orphans";
}

/// The CPU, memory, restarts and uptime of every node and group.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Usage;

impl Query for Usage {
    type Answer = UsageView;
    const PATH: &'static str = "/v1/usage";
}

/// The metrics, in the Prometheus text format.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Metrics;

impl Query for Metrics {
    type Answer = String;
    const PATH: &'static str = "/metrics";

    fn encode(text: &String) -> serde_json::Result<Vec<u8>> {
        Ok(text.clone().into_bytes())
    }

    fn decode(body: &[u8]) -> serde_json::Result<String> {
        Ok(String::from_utf8_lossy(body).into_owned())
    }
}

/// The leader and the standbys. `None` for a run that is not in etcd.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Drivers;

impl Query for Drivers {
    type Answer = Option<crate::Drivers>;
    const PATH: &'static str = "/v1/drivers";
    const FIELD: Option<&'static str> = Some("drivers");
}

/// The state of the export of traces. `None` unless a driver's environment names a collector.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct TraceExport;

impl Query for TraceExport {
    type Answer = Option<TraceExportView>;
    const PATH: &'static str = "/v1/trace/export";
    const FIELD: Option<&'static str> = Some("traces");
}

/// The timeline of an operation.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Trace {
    /// An operation's number, or a group or slot for the group's latest. By default the run's.
    pub operation: Option<String>,
}

impl Query for Trace {
    type Answer = TraceView;
    const PATH: &'static str = "/v1/trace";
}

/// The explanation of a slot, or of every slot of a group.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Explain {
    pub subject: String,
}

impl Query for Explain {
    type Answer = Vec<ExplainView>;
    const PATH: &'static str = "/v1/explain";
}

/// A slot, or every slot of a group, as it was at either a pass or a time.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExplainPast {
    pub subject: String,
    pass: Option<PassNumber>,
    time: Option<Timestamp>,
}

impl ExplainPast {
    pub fn new(subject: &str, moment: Moment) -> Self {
        let (pass, time) = match moment {
            Moment::Pass(pass) => (Some(pass), None),
            Moment::Time(time) => (None, Some(time)),
        };
        Self { subject: subject.to_owned(), pass, time }
    }

    /// `None` if a request has both a pass and a time, or neither.
    pub fn moment(&self) -> Option<Moment> {
        self.pass.map(Moment::Pass).xor(self.time.map(Moment::Time))
    }
}

impl Query for ExplainPast {
    type Answer = Vec<PastView>;
    const PATH: &'static str = "/v1/explain/past";
}

/// The last output that the agent of a slot reported.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Output {
    pub slot: LogicalNodeId,
}

impl Query for Output {
    type Answer = OutputView;
    const PATH: &'static str = "/v1/output";
}

/// A page of the journal's events.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Events {
    /// The cursor of an earlier page, `start` or `end`. By default the page has the newest events.
    pub after: Option<String>,
    pub limit: Option<u32>,
    /// Lets a driver wait up to ten seconds for an event.
    #[serde(default)]
    pub wait: bool,
}

impl Query for Events {
    type Answer = EventsView;
    const PATH: &'static str = "/v1/events";
}

#[cfg(test)]
mod tests {
    use super::{Cost, ExplainPast, Hosts, Moment, PassNumber, Query as _};

    #[test]
    fn an_answer_travels_in_the_field_of_its_route() {
        assert_eq!(Hosts::encode(&Vec::new()).unwrap(), br#"{"hosts":[]}"#);
        assert_eq!(Cost::encode(&None).unwrap(), br#"{"cost":null}"#);
        assert_eq!(Hosts::decode(br#"{"newer":1,"hosts":[]}"#).unwrap(), []);
        assert!(Hosts::decode(b"{}").is_err(), "a missing list is not an empty one");
    }

    #[test]
    fn the_past_is_either_a_pass_or_a_time() {
        let moment = |json| serde_json::from_str::<ExplainPast>(json).unwrap().moment();
        assert_eq!(moment(r#"{"subject":"a","pass":3}"#), Some(Moment::Pass(PassNumber::new(3))));
        assert_eq!(moment(r#"{"subject":"a","pass":3,"time":4}"#), None);
        assert_eq!(moment(r#"{"subject":"a"}"#), None);
    }
}

/// The last lines of the access log of each machine of the ingress.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AccessLog {
    /// The cursor of an earlier page, to get only newer lines.
    pub cursor: Option<String>,
    /// The time before the first line, in microseconds since 1970.
    pub since: u64,
    /// The most lines of each machine.
    pub limit: usize,
}

/// The answer to [`AccessLog`], oldest first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct AccessPage {
    pub lines: Vec<AccessLine>,
    pub cursor: String,
    /// The machines that could not be read.
    pub problems: Vec<String>,
}

/// One HTTP request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AccessLine {
    /// In microseconds since 1970.
    pub time: u64,
    /// The host that took it. `None` for the driver's machine.
    pub host: Option<String>,
    pub service: String,
    pub text: String,
}

impl Query for AccessLog {
    type Answer = AccessPage;
    const PATH: &'static str = "/v1/query/access";
}

/// Requests each domain through each gateway, except those of stopped or sleeping groups.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CheckDomains {
    /// Also checks whether the nodes can be reached around the gateways.
    pub ports: bool,
}

/// The answer to [`CheckDomains`]. A gateway whose machine does not answer is left out.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CheckedDomains {
    #[serde(rename = "visits")]
    pub checks: Vec<(Machine, DomainCheck)>,
    pub problems: Vec<Problem>,
}

impl Query for CheckDomains {
    type Answer = CheckedDomains;
    const PATH: &'static str = "/v1/query/visits";
}

/// The files that nodes have written outside their volumes, with advice, as lines for a person.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WrittenFiles {
    /// The names of the groups, with commas between them.
    pub groups: String,
}

impl Query for WrittenFiles {
    type Answer = Vec<String>;
    const PATH: &'static str = "/v1/query/written";
    const FIELD: Option<&'static str> = Some("lines");
}
