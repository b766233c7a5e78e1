//! The limits on a run's cost and lifetime, and the groups that have reached them.

use alloc::{
    collections::BTreeMap,
    format,
    string::{String, ToString},
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use crate::{
    desired::{ClusterShape, RunSettings, compact_serde::is_default},
    id::GroupId,
    money::Money,
    time::{Millis, Timestamp},
};

/// The `[budget]` table and the `ttl` of each group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Budget {
    /// The limit on the hourly price.
    pub max_per_hour: Option<Money>,
    /// The spend at which the rented nodes are destroyed.
    pub max_total: Option<Money>,
    /// How long after its first lease a group is destroyed.
    pub ttl: BTreeMap<GroupId, Millis>,
    /// The limits that were reached. No file sets this.
    #[serde(skip_serializing_if = "is_default")]
    pub expiry: Expiry,
}

/// The limits that were reached. They stay in force until an operator clears them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Expiry {
    /// When the driver found `max_total` reached. While this is set, nothing is rented.
    pub exhausted_at: Option<Timestamp>,
    /// The groups whose count is kept at zero.
    pub groups: BTreeMap<GroupId, ExpiredGroup>,
    /// How often an operator has reset the spend to zero.
    pub resets: u32,
}

/// A group that reached a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ExpiredGroup {
    /// The limit.
    pub cause: ExpiryCause,
    /// When the driver found it reached.
    pub at: Timestamp,
    /// The count that the group gets back when it is cleared.
    pub count: u32,
}

impl ExpiredGroup {
    #[doc(hidden)]
    pub const fn new(cause: ExpiryCause, at: Timestamp, count: u32) -> Self {
        Self { cause, at, count }
    }
}

/// A limit that destroys nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ExpiryCause {
    /// The group's `ttl`.
    Ttl,
    /// The run's `max_total`.
    MaxTotal,
}

impl ExpiryCause {
    /// The config key.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ttl => "ttl",
            Self::MaxTotal => "max_total",
        }
    }
}

impl Budget {
    pub(crate) const NONE: Self = Self {
        max_per_hour: None,
        max_total: None,
        ttl: BTreeMap::new(),
        expiry: Expiry { exhausted_at: None, groups: BTreeMap::new(), resets: 0 },
    };

    /// True if the run has a limit on its hourly price or its spend.
    pub const fn limits_money(&self) -> bool {
        self.max_per_hour.is_some() || self.max_total.is_some()
    }

    /// True if a driver may have to destroy nodes at some time.
    pub fn has_deadline(&self) -> bool {
        self.max_total.is_some() || !self.ttl.is_empty()
    }

    pub(crate) fn keys(&self) -> Vec<(String, String)> {
        let Self { max_per_hour, max_total, ttl, expiry } = self;
        let run = [
            ("max_per_hour", max_per_hour.map(|limit| limit.to_string())),
            ("max_total", max_total.map(|limit| limit.to_string())),
            ("exhausted", expiry.exhausted_at.map(|_| true.to_string())),
            ("resets", (expiry.resets > 0).then(|| expiry.resets.to_string())),
        ];
        let run = run.into_iter().filter_map(|(key, it)| Some((format!("budget.{key}"), it?)));
        let ttl = ttl.iter().map(|(name, ttl)| (format!("group.{name}.ttl"), ttl.to_string()));
        let expired = expiry.groups.iter().map(|(name, ExpiredGroup { cause, count, .. })| {
            (format!("group.{name}.expired"), format!("by {}, count {count}", cause.as_str()))
        });
        run.chain(ttl).chain(expired).collect()
    }
}

impl Expiry {
    /// The expired groups that would have nodes otherwise. They keep the run from converging.
    pub fn withheld(&self) -> impl Iterator<Item = (&GroupId, &ExpiredGroup)> {
        self.groups.iter().filter(|(_, expired)| expired.count > 0)
    }
}

impl ClusterShape {
    /// The limits on cost and lifetime.
    pub fn budget(&self) -> &Budget {
        &self.run_settings().budget
    }

    /// The same generation as if nothing had expired.
    #[must_use]
    pub fn without_expiry(&self) -> Self {
        let expired = &self.budget().expiry.groups;
        let restored = self.with_each(expired.keys(), |group| {
            group.count = expired.get(&group.group).map_or(group.count, |it| it.count);
        });
        restored.marked(Expiry::default())
    }

    /// The same generation, in which the groups of `expiry` have no nodes and remember their counts.
    /// Nothing in this shape may be expired yet.
    #[doc(hidden)]
    #[must_use]
    pub fn expired(&self, mut expiry: Expiry) -> Self {
        for (name, expired) in &mut expiry.groups {
            expired.count = self.group(name).map_or(0, |group| group.count);
        }
        self.with_each(expiry.groups.keys(), |group| group.count = 0).marked(expiry)
    }

    fn marked(self, expiry: Expiry) -> Self {
        let budget = Budget { expiry, ..self.budget().clone() };
        let settings = RunSettings { budget, ..self.run_settings().clone() };
        self.with_run_settings(settings)
    }
}
