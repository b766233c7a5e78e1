//! The problems of hosts, gateways and disks.

use super::{ProblemKind, survey::Survey, watched_machines};
use crate::{
    desired::{ClusterShape, Location, SiteMark},
    observed::{
        ClusterState,
        conditions::Disk,
        gateways::{GatewayState, Health, Machine},
    },
    time::Millis,
    util::tree::CollectTree as _,
};
use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::{String, ToString},
    vec::Vec,
};

/// A disk is nearly full if less than this share of its bytes or files is free.
const FREE_PERCENT: u64 = 10;

/// A reported disk must get this share, so that one at the limit is not reported again and again.
const RECOVERED_PERCENT: u64 = 12;

/// A larger disk counts as this large, because a tenth of it is plenty.
const BYTES_COUNTED: u64 = 50 << 30;

/// `up` starts the standbys within this time after its deploy has ended.
const STANDBY_START_MAX: Millis = Millis::from_secs(30);

/// True if the run has domains, and no gateway serves them.
pub fn is_site_down(observed: &ClusterState) -> bool {
    let is_down = |gateway: &GatewayState| match gateway.health {
        Health::Blocked(_) => true,
        Health::Failing(_) => !gateway.is_stranded,
        Health::Unknown | Health::Serving => false,
    };
    observed.gateways().ingress().next().is_some() && observed.gateways().ingress().all(is_down)
}

/// True if the driver has lost several hosts, and reaches at most one, which is probably its own.
/// That is the view from a lost server that returns. Its heartbeat would hide the death of its successor.
pub fn is_isolated(observed: &ClusterState, desired: &ClusterShape) -> bool {
    let pools = desired.placement().pools.values();
    let hosts: BTreeSet<&str> =
        pools.flat_map(|pool| pool.sites.keys()).map(String::as_str).collect_tree();
    if hosts.len() < 2 {
        return false;
    }
    let lost: BTreeSet<&str> = observed.outages().into_keys().map(|(_, host)| host).collect_tree();
    hosts.difference(&lost).count() <= 1 && hosts.intersection(&lost).count() >= 2
}

impl Survey<'_> {
    pub(super) fn add_machines(&mut self) {
        let observed = self.observed;
        if let Some(why) = &observed.conditions().journal_outage {
            self.add(ProblemKind::JournalUnwritable, "the journal", None, why.as_str());
        }
        self.add_journal_backup();
        self.add_standbys();
        let machines = watched_machines(self.desired);
        let outages = if machines.len() > 1 { observed.outages() } else { BTreeMap::new() };
        for machine in &machines {
            let subject = machine.to_string();
            let mut is_reachable = true;
            if let Machine::Host(provider, host) = machine {
                if self.is_retired(machine) {
                    continue;
                }
                if let Some(outage) = outages.get(&(provider, host.as_str())) {
                    is_reachable = false;
                    self.add(ProblemKind::HostUnreachable, &subject, None, outage.why.as_str());
                } else if !observed.knows_sites_of(provider) {
                    self.keep(ProblemKind::HostUnreachable, &subject);
                }
                self.add_forwarding(machine, &subject);
            }
            self.add_gateway(machine, is_reachable);
            self.add_disks(machine, &subject);
        }
    }

    /// `down` waits for an unreachable host that has a node, so that problem has not ended.
    pub(super) fn keep_hosts_with_nodes(&mut self) {
        let records = self.observed.groups().flat_map(|(_, group)| group.records());
        for node in records.flat_map(|record| record.attempts()).filter(|node| node.is_cut_off()) {
            let Some(host) = node.spec.site() else { continue };
            let machine = Machine::Host(node.spec.provider.clone(), host.to_string());
            self.keep(ProblemKind::HostUnreachable, &machine.to_string());
        }
    }

    fn add_journal_backup(&mut self) {
        let subject = "the backup of the journal";
        match &self.observed.conditions().journal_backup {
            Some(Ok(())) => {}
            Some(Err(why)) if is_isolated(self.observed, self.desired) => {
                let message = format!(
                    "if the run was recovered on another server, `levelhead up` retires this one; {why}"
                );
                self.add(ProblemKind::BackupFailed, subject, None, &message);
            }
            Some(Err(why)) => self.add(ProblemKind::BackupFailed, subject, None, why.as_str()),
            None => self.keep(ProblemKind::BackupFailed, subject),
        }
    }

    fn add_standbys(&mut self) {
        let subject = "the driver";
        let conditions = self.observed.conditions();
        let Some(count) = conditions.standbys else {
            return self.keep(ProblemKind::StandbyMissing, subject);
        };
        let Some(since) = conditions.lacks_standby_since else { return };
        if count.at.since(since) < STANDBY_START_MAX {
            return self.keep(ProblemKind::StandbyMissing, subject);
        }
        let message = format!(
            "{} of {} can take over; `levelhead up` installs and starts them",
            count.ready, count.declared
        );
        self.add(ProblemKind::StandbyMissing, subject, None, &message);
    }

    /// True for a host that was drained or forgotten, and that visitors do not use.
    fn is_retired(&self, machine: &Machine) -> bool {
        let Machine::Host(provider, host) = machine else { return false };
        let mark =
            self.desired.placement().mark(&Location::new(provider.clone(), Some(host.clone())));
        let records = self.observed.groups().flat_map(|(_, group)| group.records());
        let mut attempts = records.flat_map(|record| record.attempts());
        matches!(mark, Some(SiteMark::Draining | SiteMark::Abandoned))
            && self.observed.gateways().all().get(machine).is_none_or(|gateway| !gateway.is_ingress)
            && !attempts.any(|node| node.is_on(provider, host) && !node.is_destroyed())
    }

    fn add_forwarding(&mut self, machine: &Machine, subject: &str) {
        if self.desired.services().next().is_none() {
            return;
        }
        let message = "probes and services on the driver's machine cannot reach its nodes; set \
                       `AllowTcpForwarding yes` in its sshd and reload that, or use `addresses = \"direct\"`";
        match self.observed.conditions().forwards.get(machine) {
            Some(true) => {}
            Some(false) => self.add(ProblemKind::ForwardingRefused, subject, None, message),
            None => self.keep(ProblemKind::ForwardingRefused, subject),
        }
    }

    fn add_gateway(&mut self, machine: &Machine, is_reachable: bool) {
        let Some(gateway) = self.observed.gateways().all().get(machine) else { return };
        let subject = format!("the gateway on {machine}");
        match &gateway.health {
            Health::Serving => {}
            Health::Unknown => self.keep(ProblemKind::GatewayDown, &subject),
            // The host's own problem covers this.
            Health::Failing(_) if !is_reachable && (gateway.is_stranded || !gateway.is_ingress) => {
            }
            Health::Blocked(why) | Health::Failing(why) => {
                self.add(ProblemKind::GatewayDown, &subject, None, why);
            }
        }
    }

    fn add_disks(&mut self, machine: &Machine, subject: &str) {
        let Some(disks) = self.observed.conditions().disks.get(machine) else {
            return self.keep(ProblemKind::DiskFull, subject);
        };
        let is_reported = self.reported(ProblemKind::DiskFull, subject).is_some();
        let percent = if is_reported { RECOVERED_PERCENT } else { FREE_PERCENT };
        let shortages: Vec<_> = disks.iter().filter_map(|disk| shortage(disk, percent)).collect();
        if !shortages.is_empty() {
            self.add(ProblemKind::DiskFull, subject, None, &shortages.join("; "));
        }
    }
}

fn shortage(disk: &Disk, percent: u64) -> Option<String> {
    let is_short = |free: u64, total: u64| free.saturating_mul(100) < total.saturating_mul(percent);
    if is_short(disk.free_bytes, disk.bytes.min(BYTES_COUNTED)) {
        return Some(format!(
            "{} has {} of {} MiB free",
            disk.path,
            disk.free_bytes >> 20,
            disk.bytes >> 20
        ));
    }
    is_short(disk.free_files, disk.files)
        .then(|| format!("{} has {} of {} inodes free", disk.path, disk.free_files, disk.files))
}
