//! A machine with a state directory, from which a driver can lead a run in etcd.

use std::{path::PathBuf, time::Duration};

use checkpoint::{
    etcd::{Cluster, EtcdError, Leadership, Member, Settings},
    model::{owner::OwnerClaim, recovered::Recovered},
    sqlite::{Journal, maintenance::inspect},
};
use serde_json::Value;
use tempfile::TempDir;

use crate::support::{
    builders::{RUN, claim, home},
    etcd::{Etcd, eventually},
};

pub(super) struct Machine {
    home: TempDir,
    pub(super) cluster: Cluster,
}

impl Machine {
    pub(super) fn new(etcd: &Etcd) -> Self {
        Self::with(Settings::new(etcd.endpoints(), "/test"))
    }

    pub(super) fn with_short_lease(etcd: &Etcd) -> Self {
        let mut settings = Settings::new(etcd.endpoints(), "/test");
        settings.lease = Duration::from_secs(4);
        Self::with(settings)
    }

    pub(super) fn with(settings: Settings) -> Self {
        let home = home();
        Self { cluster: Cluster::new(settings, RUN, &home.path().join("run")).unwrap(), home }
    }

    pub(super) fn dir(&self) -> PathBuf {
        self.home.path().join("run")
    }

    pub(super) fn elected(&self) -> Leadership {
        eventually("the election", || self.cluster.join(Member::default()).ok()?.campaign().ok()?)
    }

    pub(super) fn try_lead(&self) -> Result<(Journal, Recovered), EtcdError> {
        let claim = OwnerClaim { machine: self.dir().display().to_string(), ..claim() };
        self.elected().open_journal(&claim, Box::new(|| {}))
    }

    pub(super) fn lead(&self) -> (Journal, Recovered) {
        self.try_lead().unwrap()
    }

    /// Every row of the journal file.
    pub(super) fn rows(&self) -> Vec<Value> {
        let mut rows = Vec::new();
        inspect::export(&self.dir(), |row| {
            rows.push(row);
            true
        })
        .unwrap();
        rows
    }

    /// Every row, after catching up.
    pub(super) fn current_rows(&self) -> Vec<Value> {
        eventually("the copy", || self.cluster.catch_up().ok());
        self.rows()
    }
}
