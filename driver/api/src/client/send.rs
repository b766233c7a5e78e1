//! Sends a request to the leader, and decides whether it may be repeated after a failover.

use axum::body::{Body, Bytes};
use driver_protocol::{RefusalCode, RefusalKind, refusal::refuse};
use hyper::Method;
use serde::{Serialize, de::DeserializeOwned};
use tokio::time::sleep;

use super::{
    error::{CallError, RequestError},
    http::{Client, REQUEST_TIMEOUT},
    leader::{RETRY_PAUSE, is_standby},
    transport::timed_out,
};
use crate::patience::timeout_unless_busy;

/// How many times a leader may be lost during one request.
pub(super) const FAILOVERS_MAX: u32 = 5;

impl Client {
    pub(super) async fn get(&self, path: &str) -> Result<Bytes, RequestError> {
        self.read(Method::GET, path, Bytes::new()).await
    }

    /// Posts a call that changes nothing.
    pub(super) async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        call: &impl Serialize,
    ) -> Result<T, RequestError> {
        let body = serde_json::to_vec(call).map_err(CallError::Answer)?;
        let reply = self.read(Method::POST, path, body.into()).await?;
        Ok(serde_json::from_slice(&reply).map_err(CallError::Answer)?)
    }

    async fn read(&self, method: Method, path: &str, body: Bytes) -> Result<Bytes, RequestError> {
        let mut failovers = 0;
        loop {
            let leader = Box::pin(self.leader()).await?;
            let request = Box::pin(leader.fetch(method.clone(), path, body.clone().into()));
            // A plan may wait for a slow listing.
            let is_busy = || async { method == Method::POST && leader.is_responsive().await };
            let request = Box::pin(timeout_unless_busy(REQUEST_TIMEOUT, request, is_busy));
            let reply = leader.while_leading(request).await.map_err(RequestError::from);
            match reply
                .and_then(|reply| reply.unwrap_or_else(|| Err(timed_out(leader.target()).into())))
            {
                Err(error) if leader.lost_leader(&error) && failovers < FAILOVERS_MAX => {}
                reply => return reply,
            }
            failovers += 1;
            sleep(RETRY_PAUSE * failovers).await;
        }
    }

    /// True if the driver responds. It then times out a request that makes no progress itself.
    async fn is_responsive(&self) -> bool {
        Box::pin(self.standby()).await.is_ok()
    }

    /// Posts a change. It is sent again only if a standby refused it.
    #[doc(hidden)]
    pub async fn change<T: DeserializeOwned>(
        &self,
        path: &str,
        call: &impl Serialize,
    ) -> Result<T, RequestError> {
        let body = Bytes::from(serde_json::to_vec(call).map_err(CallError::Answer)?);
        let mut failovers = 0;
        loop {
            let leader = Box::pin(self.find_leader()).await?;
            let request = Box::pin(leader.exchange(Method::POST, path, Body::from(body.clone())));
            let request =
                Box::pin(timeout_unless_busy(REQUEST_TIMEOUT, request, || leader.is_responsive()));
            let reply = leader.while_leading(request).await.map_err(RequestError::from);
            match reply
                .and_then(|reply| reply.unwrap_or_else(|| Err(timed_out(leader.target()).into())))
            {
                Err(error) if !leader.lost_leader(&error) => return Err(error),
                Err(error) if !is_standby(&error) => return Err(unknown(&leader)),
                Err(_) if failovers < FAILOVERS_MAX => failovers += 1,
                reply => return reply,
            }
        }
    }
}

fn unknown(leader: &Client) -> RequestError {
    let message = format!(
        "lost the leader at {} before it responded; the change may or may not have been applied",
        leader.target()
    );
    let refusal = refuse(RefusalKind::Unavailable, message).with_hint("levelhead status");
    refusal.with_code(RefusalCode::OutcomeUnknown).into()
}
