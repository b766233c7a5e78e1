//! The loop of a driver that stands by until it is elected, and again after it has lost the lead.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use checkpoint::{
    etcd::{Cluster, EtcdError, Leadership, Member, Membership, Peers, Readiness},
    local::is_disk_full,
};
use driver_controller::{clock::system_clock, options::Options};
use driver_mailbox::message::StopReason;
use executor_util::{
    mutex::locked,
    task::{SpawnBoxed as _, spawn_blocking},
};
use reconciler_core::leadership::{Obstacle, is_older};
use tokio::sync::watch;

use super::checker::Checker;

/// The interval at which a standby updates its copy of the journal, and looks for a leader.
const POLL_PERIOD: Duration = Duration::from_millis(200);
/// The pause after a term that was lost, in which a healthier driver can win.
const PAUSE_AFTER_TERM: Duration = Duration::from_secs(1);

/// The state of a [`Candidate`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Role {
    /// It has no answer from etcd yet.
    Joining,
    /// Another driver leads.
    Standby(Member),
    /// It cannot take part in an election for this reason, and keeps trying.
    Waiting(String),
    /// It supervises the run.
    Leader,
}

/// The work of a driver in each of its roles.
pub trait Duties {
    /// An error that ends [`Candidate::run`].
    type Error: From<EtcdError>;

    /// Runs while the driver does not lead, and returns to end the loop. The future is dropped when
    /// the driver is elected.
    fn stand_by(&mut self) -> impl Future<Output = Result<StopReason, Self::Error>>;

    /// Runs one term, usually with [`start_leading`](crate::start_leading) and
    /// [`Driver::run`](crate::Driver::run). Returns a reason to end the loop, or `None` to stand by
    /// again. An error also leads to standing by if the leadership was lost.
    fn lead(
        &mut self,
        leadership: Leadership,
    ) -> impl Future<Output = Result<Option<StopReason>, Self::Error>>;
}

/// A driver of a run in etcd, in either role.
#[derive(Debug)]
pub struct Candidate {
    elector: Arc<Elector>,
    role: watch::Sender<Role>,
    /// The reason that etcd does not answer.
    outage: watch::Sender<Option<String>>,
}

/// The blocking side of a candidate.
#[derive(Debug)]
struct Elector {
    cluster: Cluster,
    member: Member,
    membership: Mutex<Option<Membership>>,
    /// Set if the driver reports whether it could take over.
    checker: Mutex<Option<Checker>>,
}

enum Round {
    Won(Leadership),
    /// Another driver leads, unless it has just resigned.
    Lost(Option<Member>),
    /// The driver takes no part until its disk has room.
    DiskFull,
    /// It takes no part until its server is in the file again.
    Forgotten,
}

impl Candidate {
    /// Prepares a driver whose API is at `address`, if it serves one on the network.
    pub fn new(cluster: Cluster, address: Option<String>) -> Self {
        let member = Member::this_process(address, system_clock()());
        let (membership, checker) = (Mutex::new(None), Mutex::new(None));
        let elector = Arc::new(Elector { cluster, member, membership, checker });
        Self { elector, role: watch::Sender::new(Role::Joining), outage: watch::Sender::default() }
    }

    /// While it stands by, checks whether it could lead with `options`, and tells the other drivers.
    #[must_use]
    #[doc(hidden)]
    pub fn checking(self, options: Options) -> Self {
        *locked(&self.elector.checker) = Some(Checker::new(options));
        self
    }

    /// Follows the role.
    pub fn role(&self) -> watch::Receiver<Role> {
        self.role.subscribe()
    }

    /// Alternates between the two `duties` until one ends the loop, and then leaves the election.
    ///
    /// # Errors
    /// Fails if a duty does, or if etcd has a problem that waiting does not solve, such as a journal
    /// that was moved away.
    pub async fn run<D: Duties>(self, duties: &mut D) -> Result<StopReason, D::Error> {
        let mut alarm = tokio::task::JoinSet::new();
        if let Some(options) =
            locked(&self.elector.checker).as_ref().map(|checker| Options::clone(&checker.options))
        {
            alarm.spawn_boxed(super::alarm::run(options, self.outage.subscribe()));
        }
        let result = self.alternate(duties).await;
        self.leave().await;
        result
    }

    async fn alternate<D: Duties>(&self, duties: &mut D) -> Result<StopReason, D::Error> {
        let mut pause = Duration::ZERO;
        loop {
            let leadership = tokio::select! {
                stopped = duties.stand_by() => return stopped,
                elected = self.elected(pause) => elected?,
            };
            self.enter(Role::Leader);
            match duties.lead(leadership.clone()).await {
                Ok(Some(reason)) => return Ok(reason),
                Err(error) if leadership.is_held() => return Err(error),
                Ok(None) | Err(_) => {}
            }
            self.enter(Role::Waiting("this driver is no longer the leader".to_owned()));
            // The request may take long, and the standby's duties must not wait for it.
            drop(spawn_blocking(move || leadership.resign()));
            pause = PAUSE_AFTER_TERM;
        }
    }

    async fn elected(&self, mut pause: Duration) -> Result<Leadership, EtcdError> {
        loop {
            tokio::time::sleep(std::mem::replace(&mut pause, POLL_PERIOD)).await;
            let elector = Arc::clone(&self.elector);
            let round = spawn_blocking(move || elector.round()).await;
            let round = round.unwrap_or_else(|crash| Err(EtcdError::Refused(crash.to_string())));
            self.outage.send_replace(round.as_ref().err().map(ToString::to_string));
            match round {
                Ok(Round::Won(leadership)) => return Ok(leadership),
                Ok(Round::Lost(Some(leader))) => self.enter(Role::Standby(leader)),
                Ok(Round::DiskFull) => self.enter(Role::Waiting("its disk is full".to_owned())),
                Ok(Round::Forgotten) => {
                    self.enter(Role::Waiting("the run has given up this server".to_owned()));
                }
                // The next round joins again.
                Ok(Round::Lost(None)) | Err(EtcdError::Deposed) => {}
                Err(error) if self.outlasts(&error) => self.enter(Role::Waiting(error.to_string())),
                Err(error) => return Err(error),
            }
        }
    }

    /// True if the driver keeps trying after `error`. Credentials that have worked before may be in
    /// the middle of a rotation.
    fn outlasts(&self, error: &EtcdError) -> bool {
        let is_access =
            matches!(error, EtcdError::Denied(_) | EtcdError::Settings(_) | EtcdError::Refused(_));
        let lacks_room = matches!(error, EtcdError::Local(_))
            && is_disk_full(self.elector.cluster.paths().dir());
        error.is_transient() || lacks_room || (is_access && *self.role.borrow() != Role::Joining)
    }

    /// Publishes and logs a role, unless it is the current one.
    fn enter(&self, role: Role) {
        // The details of an outage vary from one attempt to the next.
        let summary = |why: &str| why.split(':').next().map(str::to_owned);
        let is_same = match (&*self.role.borrow(), &role) {
            (Role::Waiting(old), Role::Waiting(new)) => summary(old) == summary(new),
            (old, new) => old == new,
        };
        if is_same {
            return;
        }
        match &role {
            Role::Joining => {}
            Role::Standby(Member { host, pid, .. }) => {
                tracing::info!("standing by; the leader is process {pid} on {host}");
            }
            Role::Waiting(why) => tracing::warn!("standing by; {why}"),
            Role::Leader => tracing::info!("elected as the leader"),
        }
        self.role.send_replace(role);
    }

    /// Revokes the lease, so that a standby takes over at once.
    async fn leave(&self) {
        let elector = Arc::clone(&self.elector);
        let leave = move || drop(elector.membership().take());
        drop(spawn_blocking(leave).await);
    }
}

impl Elector {
    fn membership(&self) -> std::sync::MutexGuard<'_, Option<Membership>> {
        self.membership.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Updates the copy first, so that a driver that cannot use the journal never wins.
    fn round(&self) -> Result<Round, EtcdError> {
        let mut membership = self.membership();
        let lacks_room = is_disk_full(self.cluster.paths().dir());
        if !lacks_room && let Err(error) = self.catch_up() {
            // A leader may just have handed over to this driver, which must not keep the key.
            if !matches!(error, EtcdError::Unreachable(_)) {
                membership
                    .take_if(|joined| self.cluster.peers().is_ok_and(|it| leads(joined, &it)));
            }
            return Err(error);
        }
        // A server that was forgotten has been away, and so has lost its membership.
        if !membership.as_ref().is_some_and(Membership::is_alive)
            && locked(&self.checker)
                .as_ref()
                .is_some_and(|checker| driver_hosts::replaced::has_left(&checker.options))
        {
            return Ok(Round::Forgotten);
        }
        let joined = match membership.take().filter(Membership::is_alive) {
            Some(joined) => joined,
            None => self.cluster.join(self.member.clone())?,
        };
        let joined = membership.insert(joined);
        if !lacks_room && let Some(leadership) = joined.campaign()? {
            locked(&self.checker).iter_mut().for_each(Checker::reset);
            return Ok(Round::Won(leadership));
        }
        let peers = self.cluster.peers()?;
        if let Err(error) = self.report(joined, &peers, lacks_room) {
            tracing::debug!(%error, "cannot report whether this driver could take over");
        }
        let is_named = leads(joined, &peers);
        if lacks_room {
            membership.take_if(|_| is_named);
            return Ok(Round::DiskFull);
        }
        let leader = peers.leader.filter(|_| !is_named);
        // A new report of the same leader is not a new role.
        Ok(Round::Lost(leader.map(|mut peer| {
            peer.member.readiness = None;
            peer.member
        })))
    }

    fn catch_up(&self) -> Result<(), EtcdError> {
        if self.cluster.catch_up()? {
            locked(&self.checker).iter_mut().for_each(Checker::follow_shape);
        }
        Ok(())
    }

    /// Publishes the result of the last check, unless etcd has it.
    fn report(
        &self,
        joined: &Membership,
        peers: &Peers,
        lacks_room: bool,
    ) -> Result<(), EtcdError> {
        let mut checker = locked(&self.checker);
        let (Some(checker), Some(leader)) = (checker.as_mut(), &peers.leader) else {
            return Ok(());
        };
        let Some(own) = peers.standbys.iter().find(|it| it.id == joined.id()) else {
            return Ok(());
        };
        let occasion = leader.obstacles().cloned().unwrap_or_default();
        let (obstacles, compared_with) = if lacks_room {
            checker.reset();
            ([Obstacle::Disk].into(), occasion)
        } else if let Some(checked) = checker.poll(&occasion) {
            (checked.obstacles.clone(), checked.occasion.clone())
        } else {
            return Ok(());
        };
        let mut readiness = Readiness::new(obstacles);
        if leader.member.readiness.iter().any(|it| is_older(&readiness.version, &it.version)) {
            readiness.obstacles.insert(Obstacle::Version);
        }
        let is_known = own.member.readiness.as_deref() == Some(&readiness)
            && own.compared_with.as_ref() == Some(&compared_with);
        if is_known { Ok(()) } else { joined.report(readiness, compared_with) }
    }
}

fn leads(joined: &Membership, peers: &Peers) -> bool {
    peers.leader.as_ref().is_some_and(|leader| leader.id == joined.id())
}
