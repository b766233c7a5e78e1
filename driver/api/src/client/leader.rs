//! Finds the leader among several drivers, and notices when it is replaced.
//!
//! Only the given addresses are contacted. The address that a standby names is just shown.

use std::{
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use axum::body::Body;
use driver_protocol::{
    Refusal, RefusalCode, RefusalKind,
    health::{StandbyHealth, not_leader},
    refusal::refuse,
};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use hyper::Method;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::{
    error::{CallError, RequestError},
    http::Client,
    transport::{Target, timed_out},
};

/// How long the search lasts, in addition to the lease time that a standby reports.
const SEARCH_TIME: Duration = Duration::from_secs(10);
/// How long one driver may take to state its role.
const PROBE_TIME: Duration = Duration::from_secs(5);
/// The pause before a driver is asked again.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// How often the other drivers are asked while the leader is silent.
const CHECK_PERIOD: Duration = Duration::from_secs(2);

/// The drivers that may lead.
#[derive(Debug)]
pub(super) struct Candidates {
    all: Vec<Target>,
    /// The one that led when it was last asked.
    known: Mutex<Option<Target>>,
}

impl Candidates {
    fn known(&self) -> MutexGuard<'_, Option<Target>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Client {
    /// Also considers the driver of `other`. Requests then go to the driver that leads, and wait
    /// for a failover. A change is never sent twice.
    #[must_use]
    pub fn or(self, other: &Self) -> Self {
        let all = self.targets().iter().chain(other.targets()).cloned().collect();
        Self { candidates: Some(Arc::new(Candidates { all, known: Mutex::default() })), ..self }
    }

    fn targets(&self) -> &[Target] {
        self.candidates.as_ref().map_or(std::slice::from_ref(&self.target), |it| &it.all)
    }

    fn at(&self, target: &Target) -> Self {
        Self { target: target.clone(), candidates: self.candidates.clone() }
    }

    /// A client for the last known leader, or else for the current one.
    pub(super) async fn leader(&self) -> Result<Self, RequestError> {
        let known = self.candidates.as_ref().and_then(|it| it.known().clone());
        match known {
            Some(target) => Ok(self.at(&target)),
            None => self.find_leader().await,
        }
    }

    /// Asks all drivers at once, and again while one of them may yet take over.
    pub(crate) async fn find_leader(&self) -> Result<Self, RequestError> {
        let Some(candidates) = &self.candidates else { return Ok(self.clone()) };
        let ask = |index: usize, client: Self, pause| async move {
            sleep(pause).await;
            let role = client.role().await;
            (index, client, role)
        };
        let all = candidates.all.iter().enumerate();
        let mut asked: FuturesUnordered<_> =
            all.map(|(index, target)| ask(index, self.at(target), Duration::ZERO)).collect();
        let mut errors: Vec<_> =
            candidates.all.iter().map(|target| timed_out(target).into()).collect();
        let began = Instant::now();
        let mut deadline = began + SEARCH_TIME;
        while let Ok(Some((index, client, role))) = timeout_at(deadline, asked.next()).await {
            errors[index] = match role {
                Ok(None) => {
                    *candidates.known() = Some(client.target.clone());
                    return Ok(client);
                }
                Ok(Some(standby)) => {
                    deadline = began + SEARCH_TIME + Duration::from_millis(standby.lease_ms.into());
                    not_leader(standby.leader.as_ref()).into()
                }
                Err(error) => error,
            };
            if !errors.iter().any(may_lead_soon) {
                break;
            }
            asked.push(ask(index, client, RETRY_PAUSE));
        }
        Err(no_leader(&candidates.all, errors))
    }

    /// The health of a standby, or `None` for a driver that supervises its run.
    pub(super) async fn standby(&self) -> Result<Option<StandbyHealth>, RequestError> {
        let health = self.exchange(Method::GET, "/v1/health", Body::empty()).await?;
        Ok(serde_json::from_value(health).ok())
    }

    async fn role(&self) -> Result<Option<StandbyHealth>, RequestError> {
        timeout(PROBE_TIME, self.standby()).await.map_err(|_late| timed_out(&self.target))?
    }

    /// Awaits `response`, unless another driver becomes the leader first.
    pub(super) async fn while_leading<T>(
        &self,
        response: impl Future<Output = T>,
    ) -> Result<T, CallError> {
        if self.candidates.is_none() {
            return Ok(response.await);
        }
        let place = self.target.to_string();
        let others = self.targets().iter().filter(|other| other.to_string() != place);
        let mut successors: FuturesUnordered<_> =
            others.map(|other| self.at(other).until_leading()).collect();
        tokio::select! {
            biased;
            response = response => Ok(response),
            Some(()) = successors.next() => {
                let why = "another driver has taken over";
                let source = io::Error::new(io::ErrorKind::ConnectionAborted, why);
                Err(CallError::Socket { place, source })
            }
        }
    }

    async fn until_leading(self) {
        sleep(CHECK_PERIOD).await;
        while !matches!(self.role().await, Ok(None)) {
            sleep(CHECK_PERIOD).await;
        }
    }

    /// True if, after `error`, another driver may lead. The next request then searches for it.
    pub(super) fn lost_leader(&self, error: &RequestError) -> bool {
        match error {
            RequestError::Failed(error) => self.lost_connection(error),
            RequestError::Refused(refusal) => {
                matches!(refusal.code, RefusalCode::NotLeader { .. } | RefusalCode::DriverStopped)
                    && self.forget_leader()
            }
        }
    }

    /// Like [`Self::lost_leader`], for the error of an open stream.
    pub(super) fn lost_connection(&self, error: &CallError) -> bool {
        matches!(error, CallError::Broken(_) | CallError::Socket { .. }) && self.forget_leader()
    }

    /// Returns false if there is no other driver to ask.
    fn forget_leader(&self) -> bool {
        self.candidates.as_ref().map(|candidates| candidates.known().take()).is_some()
    }
}

pub(super) const fn is_standby(error: &RequestError) -> bool {
    matches!(error.code(), Some(RefusalCode::NotLeader { .. }))
}

/// True if the driver is a standby, or may only be slow.
fn may_lead_soon(error: &RequestError) -> bool {
    match error {
        RequestError::Refused(refusal) => refusal.kind != RefusalKind::Forbidden,
        RequestError::Failed(CallError::Socket { source, .. }) => {
            source.kind() == io::ErrorKind::TimedOut
        }
        RequestError::Failed(error) => matches!(error, CallError::Broken(_)),
    }
}

/// Lists what each driver answered. If all that answered reject the credentials, that is the error.
fn no_leader(targets: &[Target], mut errors: Vec<RequestError>) -> RequestError {
    let rejects = |error: &RequestError| match error {
        RequestError::Refused(refusal) => refusal.kind == RefusalKind::Forbidden,
        RequestError::Failed(error) => matches!(error, CallError::Untrusted { .. }),
    };
    let has_standby = errors.iter().any(is_standby);
    if let Some(index) = errors.iter().position(rejects).filter(|_| !has_standby) {
        return errors.swap_remove(index);
    }
    let describe = |(target, error): (&Target, &RequestError)| {
        let cause = std::error::Error::source(error);
        format!("{target}: {}", cause.map_or_else(|| error.to_string(), ToString::to_string))
    };
    let answers: Vec<_> = targets.iter().zip(&errors).map(describe).collect();
    let message = format!("found no leader ({})", answers.join("; "));
    let names_unreachable_leader = |error: &RequestError| matches!(error.code(), Some(RefusalCode::NotLeader { leader: Some(leader) }) if leader.address.is_none());
    let hint = if errors.iter().any(names_unreachable_leader) {
        "restart the leader with --listen, or stop it so that a standby takes over, or run the \
         command on its machine without --attach"
    } else {
        "check that the drivers are running and reach etcd, and that --attach lists them all"
    };
    Refusal { hint: Some(hint.to_owned()), ..refuse(RefusalKind::Unavailable, message) }.into()
}
