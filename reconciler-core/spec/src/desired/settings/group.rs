//! Group settings that change how nodes are managed and never replace one.
//!
//! [`Policy`](crate::desired::Policy) and [`Probe`](crate::desired::Probe) cannot gain fields
//! without breaking callers, so newer settings are kept here, beside the groups of a
//! [`ClusterShape`](crate::desired::ClusterShape).

use alloc::{collections::BTreeMap, format, string::String, sync::Arc, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    canonical::Canon,
    desired::{JobSchedule, Percent, ProbeKind, RunNodeGroupSpec, compact_serde::is_default},
    id::{GroupId, RevisionDigest},
    time::Millis,
};

/// Settings of one group in addition to its policy. The defaults change no digest and no plan hash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct GroupSettings {
    /// Stops retrying a service after `restart.attempts` failures even if that number is the default.
    ///
    /// Any other number of attempts is a limit without this flag.
    #[serde(skip_serializing_if = "is_default")]
    pub limit_attempts: bool,
    /// Replaces nodes without surge if they turn out to have slot data, such as an image's volumes.
    ///
    /// Set if the surge is a default, because a candidate would start with empty data. Nodes that are
    /// assigned GPUs do not surge either, because a candidate would need spare ones.
    #[serde(skip_serializing_if = "is_default")]
    pub surge_unless_data: bool,
    /// Options of the group's network probes. Like the probes, they stay with their revision on a rollback.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub probes: BTreeMap<ProbeKind, Arc<ProbeOptions>>,
    /// The schedule of a job that does not run at a deploy.
    #[serde(skip_serializing_if = "is_default")]
    pub schedule: Option<JobSchedule>,
    /// Makes the count follow the load.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "is_default")]
    pub autoscale: Option<super::autoscale::Autoscale>,
    /// How long the workload of a job may run before its attempt fails.
    #[serde(skip_serializing_if = "is_default")]
    pub time_limit: Option<Millis>,
    #[doc(hidden)]
    #[serde(skip_serializing_if = "is_default")]
    pub job: super::job::JobTerms,
    /// The number of new nodes after which an update pauses.
    #[serde(skip_serializing_if = "is_default")]
    pub canary: Option<u32>,
    /// By how much the share of failed requests may be higher on new nodes than on old ones.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "is_default")]
    pub max_errors: Option<Percent>,
    /// How long after an update a URL that no longer works rolls its release back.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "is_default")]
    pub judge_for: Option<Millis>,
    /// The trials of its `matrix`, by index.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "is_default")]
    pub trials: Vec<super::job::Trial>,
    /// The `kubernetes.disruption_budget` that replaces the one in the spec. Zero is none.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "is_default")]
    pub edited_budget: Option<u32>,
    /// The paths whose files a deploy may leave behind.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "is_default")]
    pub scratch: Vec<String>,
}

/// Options of an HTTP or TCP probe. A TCP probe uses only `host`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ProbeOptions {
    /// An IP address or `localhost` to connect to, or a name to send as the `Host` header and TLS server name.
    #[serde(skip_serializing_if = "is_default")]
    pub host: Option<String>,
    /// Uses TLS. The certificate is not verified.
    #[serde(skip_serializing_if = "is_default")]
    pub https: bool,
    /// Request headers. `{secret:NAME}` in a value stands for that variable of the node's `secret_env`.
    #[serde(skip_serializing_if = "is_default")]
    pub headers: BTreeMap<String, String>,
    /// Inclusive ranges of status codes that pass; 200 to 299 if empty.
    #[serde(skip_serializing_if = "is_default")]
    pub statuses: Vec<(u16, u16)>,
}

impl ProbeOptions {
    /// True if a response with `status` passes the probe.
    pub fn accepts(&self, status: u16) -> bool {
        if self.statuses.is_empty() {
            return (200..=299).contains(&status);
        }
        self.statuses.iter().any(|(first, last)| (*first..=*last).contains(&status))
    }

    /// The variables that a header value refers to as `{secret:NAME}`.
    pub fn secrets_in(value: &str) -> impl Iterator<Item = &str> {
        value.split("{secret:").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
    }

    fn canon(&self) -> Canon {
        let range = |(first, last): &(u16, u16)| Canon::text(&format!("{first}-{last}"));
        Canon::object([
            ("host", self.host.as_deref().map_or(Canon::Null, Canon::text)),
            ("scheme", Canon::text(if self.https { "https" } else { "http" })),
            ("headers", Canon::text_map(&self.headers)),
            ("statuses", Canon::list(self.statuses.iter().map(range))),
        ])
    }
}

impl GroupSettings {
    /// The settings as they enter a plan hash. A default value adds nothing.
    #[doc(hidden)]
    pub fn canon(&self) -> Canon {
        let limit = self.limit_attempts.then(|| ("limit-attempts", Canon::num(1)));
        let probes = self.probes.iter().map(|(kind, options)| (kind.as_str(), options.canon()));
        let surge = self.surge_unless_data.then(|| ("surge-unless-data", Canon::num(1)));
        let trials = self.trials.iter().map(|trial| Canon::text_map(&trial.values));
        let scratch = self.scratch.iter().map(|path| Canon::text(path));
        let optional = [
            (!self.trials.is_empty()).then(|| ("trials", Canon::list(trials))),
            (!self.scratch.is_empty()).then(|| ("scratch", Canon::list(scratch))),
            (!is_default(&self.job)).then(|| ("job", self.job.canon())),
            self.autoscale.as_ref().map(|autoscale| ("autoscale", autoscale.canon())),
            self.schedule.as_ref().map(|schedule| ("schedule", schedule.canon())),
            self.time_limit.map(|limit| ("time-limit-ms", Canon::num(limit.get()))),
            self.judge_for.map(|time| ("judge-for-ms", Canon::num(time.get()))),
            self.canary.map(|nodes| ("canary", Canon::num(nodes.into()))),
            self.edited_budget.map(|pods| ("disruption-budget", Canon::num(pods.into()))),
            self.max_errors.map(|limit| ("max-errors", Canon::text(&format!("{limit}")))),
        ];
        Canon::object(probes.chain(limit).chain(surge).chain(optional.into_iter().flatten()))
    }
}

type Groups = BTreeMap<GroupId, Arc<RunNodeGroupSpec>>;

/// The settings of all groups of a shape. Default settings have no entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[doc(hidden)]
pub struct SettingsTable {
    /// Settings of the declared revisions.
    #[doc(hidden)]
    pub declared: BTreeMap<GroupId, Arc<GroupSettings>>,
    /// Settings of replaced revisions, for their remaining nodes and for a rollback.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) replaced: Vec<(GroupId, RevisionDigest, Arc<GroupSettings>)>,
}

impl SettingsTable {
    pub(crate) const fn new() -> Self {
        Self { declared: BTreeMap::new(), replaced: Vec::new() }
    }

    pub(crate) fn set(&mut self, group: &GroupId, settings: GroupSettings) {
        if is_default(&settings) {
            self.declared.remove(group);
        } else {
            self.declared.insert(group.clone(), Arc::new(settings));
        }
    }

    pub(crate) fn of_replaced(
        &self,
        group: &GroupId,
        revision: RevisionDigest,
    ) -> Option<&GroupSettings> {
        let found = self.replaced.iter().find(|(name, of, _)| name == group && *of == revision);
        found.map(|(.., settings)| settings.as_ref())
    }

    /// A table without declared settings that remembers those of every revision that `after` does not declare.
    pub(crate) fn history(&self, before: &Groups, after: &Groups) -> Self {
        let declared = self.declared.iter().filter_map(|(name, settings)| {
            Some((name.clone(), before.get(name)?.revision, Arc::clone(settings)))
        });
        let all = self.replaced.iter().cloned().chain(declared);
        let replaced = all.filter(|(name, revision, _)| {
            after.get(name).is_none_or(|group| group.revision != *revision)
        });
        Self { declared: BTreeMap::new(), replaced: replaced.collect() }
    }

    /// The table after a live edit. A revision that returns gets its own probe options back.
    pub(crate) fn edited(&self, before: &Groups, after: &Groups) -> Self {
        let mut next = self.history(before, after);
        for (name, group) in after {
            let present = || self.declared.get(name).map(|s| GroupSettings::clone(s));
            let earlier = || self.of_replaced(name, group.revision).cloned().unwrap_or_default();
            let settings = match before.get(name) {
                Some(old) if old.revision == group.revision => present().unwrap_or_default(),
                Some(_) => {
                    GroupSettings { probes: earlier().probes, ..present().unwrap_or_default() }
                }
                None => earlier(),
            };
            next.set(name, settings);
        }
        next
    }
}
