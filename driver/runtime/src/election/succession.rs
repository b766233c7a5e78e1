//! Lets a leader find a successor: one that an operator has named, or one that can do more.
//!
//! The leader suspects an obstacle from its own work, and confirms it with the checks that the
//! standbys run. [`Tenure`] makes the decision.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use checkpoint::etcd::{EtcdError, Leadership, Peer, Peers, Readiness};
use driver_controller::{clock::millis, options::Options};
use driver_hosts::standby_count::can_lead;
use driver_mailbox::{handle::Handle, message::StopReason};
use driver_sections::provider::is_used;
use executor_util::task::spawn_blocking;
use reconciler_core::{
    drift::Severity,
    id::ProviderName,
    leadership::{Obstacle, Obstacles, Standby, Tenure, Verdict},
    time::Timestamp,
    tree::CollectTree as _,
};

use super::checker::Checker;

/// The interval between decisions. Each reads one key, or all drivers if there is an obstacle.
const PERIOD: Duration = Duration::from_millis(500);

/// Tells the owner of a driver that it has stopped in order to hand over, and should stand by.
#[derive(Clone, Debug, Default)]
pub struct HandedOver(Arc<AtomicBool>);

impl HandedOver {
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }
}

/// The driver that gets the lead once this one has stopped.
pub(super) struct Successor {
    peer: Peer,
    streak: u32,
}

impl Successor {
    /// Blocks until etcd has answered.
    pub(super) fn appoint(&self, leadership: &Leadership) {
        if let Err(error) = leadership.hand_over(&self.peer, self.streak) {
            tracing::warn!(%error, "cannot name the successor; the standbys hold an election");
        }
    }
}

/// The leader's side of a handover.
pub(crate) struct Succession {
    leadership: Leadership,
    handle: Handle,
    handed_over: HandedOver,
    checker: Checker,
    began: Instant,
    tenure: Option<Tenure>,
    reported: Option<Obstacles>,
}

impl Succession {
    pub(crate) fn new(
        leadership: Leadership,
        handle: Handle,
        options: Options,
        handed_over: HandedOver,
    ) -> Self {
        let (checker, began) = (Checker::new(options), Instant::now());
        Self { leadership, handle, handed_over, checker, began, tenure: None, reported: None }
    }

    /// Waits until there is a successor, and then asks the driver to stop.
    pub(super) async fn run(mut self) -> Option<Successor> {
        loop {
            let round = spawn_blocking(move || (self.round(), self));
            let found;
            (found, self) = round.await.ok()?;
            match found {
                Ok(Some(successor)) => {
                    self.handed_over.0.store(true, Ordering::SeqCst);
                    self.handle.stop(StopReason::Done);
                    return Some(successor);
                }
                Ok(None) => {}
                Err(error) => tracing::debug!(%error, "cannot compare this driver with the others"),
            }
            tokio::time::sleep(PERIOD).await;
        }
    }

    fn round(&mut self) -> Result<Option<Successor>, EtcdError> {
        if let Some(successor) = self.requested()? {
            return Ok(Some(successor));
        }
        let suspects = self.suspects();
        let peers =
            (!suspects.is_empty()).then(|| self.leadership.cluster().peers()).transpose()?;
        let Some(peers) = peers.filter(|it| it.standbys.iter().any(|it| it.obstacles().is_some()))
        else {
            self.checker.reset();
            self.tenure = None;
            return self.report(&suspects).map(|()| None);
        };
        let Some(checked) = self.checker.poll(&suspects) else {
            let last = self.reported.clone().unwrap_or_default();
            return self.report(&last).map(|()| None);
        };
        let is_confirmed = |suspect: &Obstacle| {
            suspect.is_total() || checked.obstacles.iter().any(|found| found.covers(suspect))
        };
        let files = checked.obstacles.iter().filter(|obstacle| obstacle.is_missing_file());
        let own = suspects.into_iter().filter(is_confirmed).chain(files.cloned()).collect_tree();
        let checked_at = checked.began;
        self.report(&own)?;
        Ok(self.decide(&own, checked_at, &peers))
    }

    fn decide(&mut self, own: &Obstacles, checked: Instant, peers: &Peers) -> Option<Successor> {
        let time = |at: Instant| Timestamp::ZERO.after(millis(at.duration_since(self.began)));
        let (candidates, standbys): (Vec<_>, Vec<_>) = (peers.standbys.iter())
            .filter_map(|peer| {
                let (obstacles, compared_with) = (peer.obstacles()?, peer.compared_with.as_ref()?);
                Some((peer, Standby { obstacles, compared_with }))
            })
            .unzip();
        let lease = millis(self.leadership.cluster().settings().lease);
        let first = Tenure::new(lease, peers.leader.as_ref()?.streak, Timestamp::ZERO);
        let (tenure, verdict) = self.tenure.unwrap_or(first).decide(
            (own, time(checked)),
            &standbys,
            time(Instant::now()),
        );
        self.tenure = Some(tenure);
        match verdict {
            Verdict::Stay => None,
            Verdict::CheckAgain => {
                self.checker.hasten();
                None
            }
            Verdict::HandOver { to, streak } => {
                let reasons: Vec<_> = own.iter().map(ToString::to_string).collect();
                let why = format!("because this driver {}", reasons.join(" and "));
                Some(announce((*candidates.get(to)?).clone(), streak, &why))
            }
        }
    }

    /// The standby that an operator has asked for, if it can still lead.
    fn requested(&self) -> Result<Option<Successor>, EtcdError> {
        let cluster = self.leadership.cluster();
        let Some(id) = cluster.requested_successor(self.leadership.id())? else { return Ok(None) };
        let named = cluster.peers()?.standbys.into_iter().find(|peer| peer.id == id);
        match named.filter(can_lead) {
            Some(peer) => Ok(Some(announce(peer, 0, "on request"))),
            None => self.leadership.decline_handover().map(|()| None),
        }
    }

    /// The obstacles that the driver has met in its work.
    fn suspects(&self) -> Obstacles {
        let snapshot = Arc::clone(&self.handle.published().borrow());
        let is_paused = snapshot.store_warning.iter().any(|it| it.severity == Severity::Error);
        let mut suspects: Obstacles =
            is_paused.then_some(Obstacle::Disk).into_iter().collect_tree();
        suspects.extend(super::checks::missing_values(&self.checker.options, &snapshot.shape));
        let is_needed = |name: &ProviderName| {
            let records = snapshot.cluster.groups().flat_map(|(_, group)| group.records());
            is_used(name, &snapshot.shape)
                || records.flat_map(|it| it.attempts()).any(|one| one.spec.provider == *name)
        };
        for (name, provider) in self.handle.reach().access.providers() {
            let Some(state) = snapshot.cluster.providers().get(&name) else { continue };
            if state.trouble.is_none() || !is_needed(&name) {
                continue;
            }
            let hosts = provider.sites().into_iter().flat_map(executor_plugin::Sites::states);
            let hosts = hosts.filter_map(|(host, why)| why.map(|_| host));
            suspects.extend(hosts.map(|host| Obstacle::Host { provider: name.clone(), host }));
            if snapshot.elsewhere.contains(&name) {
                suspects.insert(Obstacle::LocalNodes { provider: name });
            } else if state.is_blind() {
                suspects.insert(Obstacle::Provider { provider: name });
            }
        }
        suspects
    }

    fn report(&mut self, obstacles: &Obstacles) -> Result<(), EtcdError> {
        if self.reported.as_ref() != Some(obstacles) {
            self.leadership.report(Readiness::new(obstacles.clone()))?;
            self.reported = Some(obstacles.clone());
        }
        Ok(())
    }
}

fn announce(peer: Peer, streak: u32, why: &str) -> Successor {
    let (pid, host) = (peer.member.pid, &peer.member.host);
    tracing::warn!("handing over to process {pid} on {host} {why}; the nodes keep running");
    Successor { peer, streak }
}
