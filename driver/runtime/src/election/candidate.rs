//! The loop of a driver that stands by until it is elected, and again after it has lost the lead.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use checkpoint::etcd::{Cluster, EtcdError, Leadership, Member, Membership};
use driver_api::mailbox::message::StopReason;
use driver_controller::clock::system_clock;
use tokio::{sync::watch, task::spawn_blocking};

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
}

/// The blocking side of a candidate.
#[derive(Debug)]
struct Elector {
    cluster: Cluster,
    member: Member,
    membership: Mutex<Option<Membership>>,
}

enum Round {
    Won(Leadership),
    /// Another driver leads, unless it has just resigned.
    Lost(Option<Member>),
}

impl Candidate {
    /// Prepares a driver whose API is at `address`, if it serves one on the network.
    pub fn new(cluster: Cluster, address: Option<String>) -> Self {
        let member = Member::this_process(address, system_clock()());
        let elector = Arc::new(Elector { cluster, member, membership: Mutex::new(None) });
        Self { elector, role: watch::Sender::new(Role::Joining) }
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
            match round.unwrap_or_else(|crash| Err(EtcdError::Refused(crash.to_string()))) {
                Ok(Round::Won(leadership)) => return Ok(leadership),
                Ok(Round::Lost(Some(leader))) => self.enter(Role::Standby(leader)),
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
        error.is_transient() || (is_access && *self.role.borrow() != Role::Joining)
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
        self.cluster.catch_up()?;
        let joined = match membership.take().filter(Membership::is_alive) {
            Some(joined) => joined,
            None => self.cluster.join(self.member.clone())?,
        };
        match membership.insert(joined).campaign()? {
            Some(leadership) => Ok(Round::Won(leadership)),
            None => Ok(Round::Lost(self.cluster.drivers()?.leader)),
        }
    }
}
