//! The schedules that a file declares. The core has no time zones, so it does not read patterns.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use crate::{canonical::Canon, id::ResourceName};

/// A cron pattern, and the time zone in which it is read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Cron {
    /// Five fields, six with seconds, or a name such as `@daily`.
    pub pattern: String,
    /// An IANA name.
    pub timezone: String,
}

impl Cron {
    /// The time zone of a schedule that names none.
    pub const UTC: &str = "UTC";

    /// Creates a schedule. Neither part is checked.
    pub fn new(pattern: &str, timezone: &str) -> Self {
        Self { pattern: pattern.into(), timezone: timezone.into() }
    }
}

/// What happens if a job is still running when its next run is due.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Overlap {
    /// The new run does not take place.
    #[default]
    Skip,
    /// The old run is stopped, and the new one starts afterwards.
    Replace,
}

impl Overlap {
    /// The word in the config file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Skip => "skip",
            Self::Replace => "replace",
        }
    }
}

/// The schedule of a job. Such a job has nodes only during a run, and a deploy starts no run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct JobSchedule {
    /// The times of its runs. With `None`, it runs only on request.
    pub cron: Option<Cron>,
    /// What happens if two runs would overlap.
    pub overlap: Overlap,
}

impl JobSchedule {
    /// The value of `schedule` for a job that runs only on request.
    pub const MANUAL: &str = "manual";

    /// The value of `schedule` in the config file.
    pub fn pattern(&self) -> &str {
        self.cron.as_ref().map_or(Self::MANUAL, |cron| &cron.pattern)
    }

    pub(crate) fn canon(&self) -> Canon {
        let zone = self.cron.as_ref().map_or(Canon::Null, |cron| Canon::text(&cron.timezone));
        Canon::list([Canon::text(self.pattern()), zone, Canon::text(self.overlap.as_str())])
    }
}

/// The scheduled backups of a volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Backup {
    /// The times of the backups.
    pub cron: Cron,
    /// The directory of the archives on the driver's machine, relative to the config file.
    pub to: String,
    /// How many archives are kept. By default none is deleted.
    pub keep: Option<u32>,
    /// A program and its arguments, to run after each backup. May be empty.
    pub after: Vec<String>,
    /// True if the services that write to the volume are stopped while it is read.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub stop: bool,
    /// True for `stop = false`: the writers are never stopped, and files may change during a copy.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub never_stops: bool,
    /// A command to run in a node that writes to the volume, before each backup. May be empty.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub before: Vec<String>,
    /// The host that has `to`, in place of the driver's machine.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

impl Backup {
    /// Backups that are all kept.
    pub const fn new(cron: Cron, to: String) -> Self {
        Self {
            cron,
            to,
            keep: None,
            after: Vec::new(),
            stop: false,
            never_stops: false,
            before: Vec::new(),
            host: None,
        }
    }

    /// The config keys with their values.
    pub(crate) fn keys(&self, volume: &ResourceName) -> Vec<(String, String)> {
        let Self { cron, to, keep, after, stop, never_stops, before, host } = self;
        let command = |words: &[String]| {
            (!words.is_empty())
                .then(|| Canon::list(words.iter().map(|word| Canon::text(word))).write())
        };
        let keys = [
            ("schedule", Some(Canon::text(&cron.pattern).write())),
            ("timezone", Some(Canon::text(&cron.timezone).write())),
            ("to", Some(Canon::text(to).write())),
            ("keep", keep.map(|keep| keep.to_string())),
            ("after", command(after)),
            ("stop", (*stop || *never_stops).then(|| stop.to_string())),
            ("before", command(before)),
            ("host", host.as_ref().map(|host| Canon::text(host).write())),
        ];
        let named = |(key, value): (&str, Option<String>)| {
            Some((format!("volume.{volume}.backup.{key}"), value?))
        };
        keys.into_iter().filter_map(named).collect()
    }
}
