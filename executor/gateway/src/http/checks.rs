//! The gateway's own requests to the nodes of an update, which no visitor can fake.
//!
//! A release without a front page gets no visitors. A page that visitors gave up on, or that has begun to
//! fail, is requested again without their headers.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use executor_proxy::parts::Node;
use hyper::{
    Request, StatusCode, Uri,
    header::{ACCEPT, HOST, LOCATION, SET_COOKIE, USER_AGENT},
    http::response::Parts,
};
use reconciler_model::{
    id::GroupId,
    observed::{answers::Update, pages::Recheck},
};
use tokio::time::{sleep, timeout};

use super::{bodies::Upload, origin::FORWARDED_PROTO, revisions::Pending, upstream::send_once};
use crate::{protocol::FrontRequest, share::Service};

/// The `User-Agent` of Levelhead's own requests.
pub(crate) const AGENT: &str = "levelhead";
const ANSWER_MAX: Duration = Duration::from_secs(10);
/// A page that takes longer than this hangs.
const RECHECK_MAX: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_secs(1);

/// Repeats until the new revision has passed, or until a later table has begun another round.
pub(crate) async fn front_page(service: Weak<Service>, round: u64) {
    while let Some(service) = service.upgrade()
        && let Some((request, nodes)) = service.revisions.front_checks(&service.pool, round)
    {
        for hold in nodes {
            let status = match timeout(ANSWER_MAX, ask(&hold.node, &request)).await {
                Ok(Some(status)) => status,
                // That says nothing about its revision.
                Ok(None) | Err(_) if hold.node.is_retired() || hold.node.is_cut_off() => continue,
                Ok(None) => StatusCode::BAD_GATEWAY,
                Err(_elapsed) => StatusCode::GATEWAY_TIMEOUT,
            };
            service.revisions.note_front(&service.pool, &hold.node, status.as_u16());
        }
        if !service.revisions.awaits_front() {
            return;
        }
        drop(service);
        sleep(PAUSE).await;
    }
}

/// A visitor's URL that the gateway is to request itself. It is kept only in memory.
pub(super) struct Lead {
    pub(super) request: FrontRequest,
    pub(super) update: Update,
    /// The application behind the nodes that is judged by it, if it is not they themselves.
    pub(super) backend: Option<GroupId>,
    /// Keeps the observation of new nodes open.
    pub(super) _pending: Arc<Pending>,
}

/// Requests the URL of `lead` until it no longer fails, or its update is no longer judged.
pub(super) async fn recheck(service: Weak<Service>, lead: Lead) {
    while let Some(service) = service.upgrade() {
        let result = try_page(&service, &lead).await.unwrap_or_default();
        if !service.revisions.note_recheck(&lead, result) {
            return;
        }
        drop(service);
        sleep(PAUSE).await;
    }
}

/// `None` if no new node can be asked.
async fn try_page(service: &Service, lead: &Lead) -> Option<Recheck> {
    let (new, old, front) = service.revisions.recheck_nodes(&service.pool, lead)?;
    let request = &lead.request;

    let mut only_old_answers = false;
    // These requests end while the new node's is still open, so that no passing outage explains the
    // difference. A node that serves no front page either may just be kept busy by visitors.
    let control = async {
        sleep(RECHECK_MAX / 2).await;
        if let (Some(old), Some(front)) = (&old, &front) {
            only_old_answers = serves(&old.node, request).await && serves(&new.node, front).await;
        }
        std::future::pending().await
    };
    let answer = tokio::select! {
        answer = timeout(RECHECK_MAX, get(&new.node, request, &request.path)) => answer,
        never = control => never,
    };

    // That says nothing about its revision.
    if new.node.is_retired() || new.node.is_cut_off() {
        return None;
    }
    Some(match answer {
        Ok(Some(response)) if !response.status.is_server_error() => Recheck::Passed,
        Ok(_) => Recheck::Failed,
        Err(_elapsed) if only_old_answers => Recheck::OnlyOldAnswers,
        Err(_elapsed) => Recheck::Unanswered,
    })
}

async fn serves(node: &Node, request: &FrontRequest) -> bool {
    get(node, request, &request.path).await.is_some_and(|response| response.status.as_u16() < 400)
}

impl FrontRequest {
    pub(crate) const fn scheme(&self) -> &'static str {
        if self.is_https { "https" } else { "http" }
    }

    /// The path to which `response` redirects within this site.
    pub(crate) fn redirect(&self, response: &Parts) -> Option<String> {
        let url: Uri = response.headers.get(LOCATION)?.as_bytes().try_into().ok()?;
        let is_same = url
            .host()
            .is_none_or(|host| host == self.host && url.scheme_str() == Some(self.scheme()));
        let is_within =
            is_same && !url.path().starts_with("//") && response.status.is_redirection();
        is_within.then_some(url.path_and_query()?.to_string())
    }

    /// The status of the response that followed the `first`. Without a cookie, the same redirect never ends.
    pub(crate) fn final_status(&self, first: &Parts, next: &Parts) -> StatusCode {
        let repeats = self.redirect(next).is_some() && self.redirect(next) == self.redirect(first);
        if repeats && !first.headers.contains_key(SET_COOKIE) {
            StatusCode::LOOP_DETECTED
        } else {
            next.status
        }
    }
}

/// A front page often leads to a login page, whose error then counts. A 404 there may be another service's page.
async fn ask(node: &Node, front: &FrontRequest) -> Option<StatusCode> {
    let first = get(node, front, &front.path).await?;
    let Some(path) = front.redirect(&first) else { return Some(first.status) };
    let next = front.final_status(&first, &get(node, front, &path).await?);
    Some(if next.is_server_error() { next } else { first.status })
}

async fn get(node: &Node, front: &FrontRequest, path: &str) -> Option<Parts> {
    let request = Request::get(path)
        .header(HOST, &front.host)
        .header(FORWARDED_PROTO, front.scheme())
        .header(ACCEPT, "text/html, */*")
        .header(USER_AGENT, AGENT);
    send_once(node, Box::new(request.body(Upload::Empty).ok()?)).await
}
