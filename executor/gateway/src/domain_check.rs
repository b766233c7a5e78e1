//! Checks this machine's ports from outside the gateway, so that one that is dead or frozen shows.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    time::Duration,
};

use bytes::Bytes;
use executor_kit::{interfaces::outer_addresses, probe};
use executor_proxy::parts::Stream;
use executor_util::{atomic_file, task};
use futures_util::future::join_all;
use http_body_util::Empty;
use hyper::{
    Request, StatusCode,
    client::conn::http2,
    header::{ACCEPT, CONTENT_TYPE, TE, USER_AGENT},
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use reconciler_model::{
    id::RevisionDigest,
    observed::gateways::{DomainAnswer, DomainCheck},
};
use serde::{Deserialize, Serialize};
use tokio::{net::TcpStream, time::timeout};

use crate::{
    http::{bodies::discard, checks::AGENT},
    protocol::{FrontRequest, Ingress, Member, Reply, Rule},
    state::Stored,
    tls,
};

const ANSWER_MAX: Duration = Duration::from_secs(8);

/// True if `port` accepts connections on an address that other machines may reach.
pub(crate) async fn is_open(port: u16) -> bool {
    let tries = outer_addresses()
        .into_iter()
        .map(|ip| timeout(Duration::from_secs(1), TcpStream::connect((ip, port))));
    join_all(tries).await.iter().any(|result| matches!(result, Ok(Ok(_))))
}

/// The record of a domain that has served, so that a repeated `up` fails like the first.
#[derive(Serialize, Deserialize)]
struct Served {
    result: DomainAnswer,
    /// The revisions that have lost its front page. If later ones lack it too, that is taken as meant.
    lost_by: Option<BTreeSet<RevisionDigest>>,
}

impl Served {
    fn is_lost(&mut self, result: &DomainAnswer, revisions: &BTreeSet<RevisionDigest>) -> bool {
        match (&self.result, result) {
            (DomainAnswer::Status(..400), DomainAnswer::Status(400 | 403 | 404)) => {
                !self.lost_by.get_or_insert_with(|| revisions.clone()).is_disjoint(revisions)
            }
            _ => !result.is_served() && *result != DomainAnswer::StillPlain,
        }
    }
}

/// Requests each domain and path that the stored table of `member` has for these services.
pub(crate) async fn all(dir: &Path, member: &Member, services: &[String]) -> Reply {
    let Some(stored) = Stored::all(dir).into_iter().find(|stored| stored.member == *member) else {
        return Reply::Absent;
    };
    let Some(ingress) = stored.served() else { return Reply::Absent };
    let rules: Vec<_> =
        ingress.all_rules().filter(|rule| services.contains(&rule.service)).collect();
    let results = join_all(rules.iter().map(|rule| check(ingress, rule))).await;
    let file = Stored::domain_checks_path(dir, member);
    let mut served: BTreeMap<String, Served> =
        serde_json::from_slice(&fs::read(&file).unwrap_or_default()).unwrap_or_default();
    let site_of = |rule: &Rule| format!("{}{}", rule.domain, rule.path);
    served.retain(|site, _| ingress.all_rules().any(|rule| site_of(rule) == *site));
    let mut checks = Vec::new();
    for (rule, result) in rules.into_iter().zip(results) {
        let site = site_of(rule);
        let lineup = stored.entry.lineups.get(&rule.service).into_iter();
        let revisions = lineup.flat_map(|lineup| lineup.revisions.values().copied()).collect();
        let is_lost =
            served.get_mut(&site).is_some_and(|before| before.is_lost(&result, &revisions));
        let is_broken = result.is_broken() && !served.contains_key(&site);
        if !is_lost && !is_broken && result.is_served() {
            served.insert(site.clone(), Served { result: result.clone(), lost_by: None });
        }
        checks.push(DomainCheck {
            site,
            result,
            is_lost,
            is_broken,
            service: rule.service.clone(),
        });
    }
    // On a full disk, the earlier results still hold.
    drop(atomic_file::replace_unsynced(&file, &serde_json::to_vec(&served).unwrap_or_default()));
    Reply::DomainsChecked(checks)
}

async fn check(ingress: &Ingress, rule: &Rule) -> DomainAnswer {
    let answer = answer(ingress, rule).await;
    if !rule.has_tls || !tls::has_expired(ingress.certified_until(&rule.domain)) {
        return answer;
    }

    // DNS often leads elsewhere during a first deploy, and the program can be tried all the same.
    if answer.is_broken() {
        answer
    } else if ingress.still_plain.contains(&rule.domain) && !ingress.protected_rules.contains(rule)
    {
        DomainAnswer::StillPlain
    } else {
        DomainAnswer::NoCertificate
    }
}

async fn answer(ingress: &Ingress, rule: &Rule) -> DomainAnswer {
    match timeout(ANSWER_MAX, status(ingress, rule)).await {
        Ok(Ok(status)) => DomainAnswer::Status(status.as_u16()),
        Ok(Err(error)) => DomainAnswer::Failed(error.to_string()),
        Err(_elapsed) => {
            DomainAnswer::Failed(format!("no answer within {} s", ANSWER_MAX.as_secs()))
        }
    }
}

async fn connect(
    mut address: SocketAddr,
    host: &str,
    has_tls: bool,
) -> io::Result<Box<dyn Stream>> {
    if address.ip().is_unspecified() {
        address.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(if has_tls {
        Box::new(probe::tls::connect(stream, host, &["h2"]).await?)
    } else {
        Box::new(stream)
    })
}

async fn status(
    ingress: &Ingress,
    rule: &Rule,
) -> Result<StatusCode, Box<dyn std::error::Error + Send + Sync>> {
    let is_stripped = ingress.options.get(&rule.service).is_some_and(|options| options.strip_path);
    let slash = if is_stripped || rule.path.is_empty() { "/" } else { "" };
    let front = FrontRequest {
        host: rule.domain.replace('*', "any-name"),
        path: format!("{}{slash}", rule.path),
        is_https: rule.has_tls,
    };
    let address = if rule.has_tls { ingress.https } else { ingress.http };
    let stream = TokioIo::new(connect(address, &front.host, rule.has_tls).await?);
    let (mut sender, connection) = http2::handshake(TokioExecutor::new(), stream).await?;
    task::spawn(connection);
    let origin = format!("{}://{}", front.scheme(), front.host);
    let request = |path: &str| {
        Request::get(format!("{origin}{path}"))
            .header(USER_AGENT, AGENT)
            .header(ACCEPT, "text/html, */*")
    };
    let (first, body) =
        sender.send_request(request(&front.path).body(Empty::<Bytes>::new())?).await?.into_parts();
    discard(body);
    // The group of another service may be stopped or asleep.
    let is_own = |path: &String| {
        let matching = ingress
            .all_rules()
            .filter(|other| other.domain == rule.domain && path.starts_with(&other.path));
        matching.max_by_key(|other| other.path.len()) == Some(rule)
    };
    let next = if first.status == StatusCode::BAD_GATEWAY {
        // Its nodes may speak only gRPC, which answers the call of an unknown method with 200.
        let call = request(&format!("{}/levelhead/Visit", rule.path)).method("POST");
        call.header(CONTENT_TYPE, "application/grpc").header(TE, "trailers")
    } else if let Some(path) = front.redirect(&first).filter(is_own) {
        request(&path)
    } else {
        return Ok(first.status);
    };
    let (last, body) = sender.send_request(next.body(Empty::new())?).await?.into_parts();
    discard(body);
    Ok(front.final_status(&first, &last))
}
