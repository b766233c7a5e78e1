//! Sends requests to one member of the cluster, and turns to the next when it fails.

use std::{
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use serde::{Serialize, de::DeserializeOwned};
use ureq::Agent;

use super::{
    tls,
    wire::{Authenticate, Failure, Found, Int, KeyValue, Op, Range, Token, Txn, TxnResult},
};
use crate::etcd::{
    error::EtcdError,
    settings::{Login, Settings},
};

/// The largest response that is read.
const RESPONSE_MAX: u64 = 256 << 20;
/// Each of these in a request adds a second to its timeout.
const BYTES_A_SECOND: usize = 256 << 10;
/// The timeout for a page of keys.
const PAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for a login, in which etcd hashes the password.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for the metrics, which are about 200 kB.
const METRICS_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) struct Client {
    agent: Agent,
    endpoints: Vec<String>,
    /// The index of the endpoint that last worked.
    current: AtomicUsize,
    /// Short enough to try every member of three within one lease.
    timeout: Duration,
    login: Option<Login>,
    token: Mutex<Option<String>>,
}

impl Client {
    pub(crate) fn new(settings: &Settings) -> Result<Self, EtcdError> {
        let config = Agent::config_builder()
            .http_status_as_error(false)
            .max_redirects(0)
            .proxy(None)
            .tls_config(tls::config(settings)?);
        let timeout = settings.lease.checked_div(5).unwrap_or_default();
        let endpoints = settings.endpoints.iter().map(|url| url.trim_end_matches('/').to_owned());
        Ok(Self {
            agent: config.build().into(),
            endpoints: endpoints.collect(),
            current: AtomicUsize::new(0),
            timeout: timeout.clamp(Duration::from_millis(500), Duration::from_secs(3)),
            login: settings.login.clone(),
            token: Mutex::default(),
        })
    }

    /// Sends a request that is safe to repeat, to each member until one answers.
    pub(crate) fn call<R: DeserializeOwned>(
        &self,
        method: &str,
        request: &impl Serialize,
    ) -> Result<R, EtcdError> {
        self.try_each(|| self.send(method, request, self.timeout))
    }

    /// Runs a transaction that is safe to repeat.
    pub(crate) fn txn(&self, txn: &Txn) -> Result<TxnResult, EtcdError> {
        self.call("kv/txn", txn)
    }

    /// Sends a transaction once.
    pub(crate) fn txn_once(&self, txn: &Txn) -> Result<TxnResult, EtcdError> {
        self.send("kv/txn", txn, self.timeout)
    }

    /// Reads `keys` at one revision, with the agreement of a quorum.
    pub(crate) fn get<const N: usize>(
        &self,
        keys: [&str; N],
    ) -> Result<(u64, [Option<KeyValue>; N]), EtcdError> {
        let success = keys.map(|key| Op::Get(Range::key(key))).into();
        let result = self.txn(&Txn { success, ..Txn::default() })?;
        Ok((result.header.revision.0, result.found()))
    }

    /// Reads all of `range` at one revision, in pages of `page` keys.
    pub(crate) fn list(&self, mut range: Range, page: u64) -> Result<Vec<KeyValue>, EtcdError> {
        let mut all = Vec::new();
        range.limit = Int(page);
        loop {
            let found: Found = self.try_each(|| self.send("kv/range", &range, PAGE_TIMEOUT))?;
            all.extend(found.kvs);
            let Some(last) = all.last().filter(|_| found.more) else { return Ok(all) };
            range.key.0 = [&last.key.0[..], &[0]].concat();
            if range.revision.0 == 0 {
                range.revision = found.header.revision;
            }
        }
    }

    /// Like [`call`](Self::call), for a method that some versions of etcd keep for the root role.
    /// Returns `None` if this user may not call it.
    pub(crate) fn call_if_permitted<R: DeserializeOwned>(
        &self,
        method: &str,
        request: &impl Serialize,
    ) -> Result<Option<R>, EtcdError> {
        match self.call(method, request) {
            Err(error) if lacks_permission(&error) => Ok(None),
            result => result.map(Some),
        }
    }

    /// The current member's metrics, in the Prometheus text format. They need no login. The text
    /// is empty if a proxy does not pass them on.
    pub(crate) fn metrics(&self) -> Result<String, EtcdError> {
        let current = self.endpoints.get(self.current.load(Ordering::Relaxed));
        let Some(endpoint) = current else { return Ok(String::new()) };
        let request = self.agent.get(format!("{endpoint}/metrics"));
        let request = request.config().timeout_global(Some(METRICS_TIMEOUT)).build();
        let failed = |why: ureq::Error| unreachable(endpoint, &why.to_string());
        let mut response = request.call().map_err(failed)?;
        if !response.status().is_success() {
            return Ok(String::new());
        }
        response.body_mut().read_to_string().map_err(failed)
    }

    fn try_each<R>(&self, send: impl Fn() -> Result<R, EtcdError>) -> Result<R, EtcdError> {
        let mut reasons = Vec::new();
        for _ in &self.endpoints {
            match send() {
                Err(EtcdError::Unreachable(why)) => reasons.push(why),
                result => return result,
            }
        }
        Err(EtcdError::Unreachable(reasons.join("; ")))
    }

    fn send<R: DeserializeOwned>(
        &self,
        method: &str,
        request: &impl Serialize,
        timeout: Duration,
    ) -> Result<R, EtcdError> {
        let index = self.current.load(Ordering::Relaxed);
        let none = || EtcdError::Settings("no etcd endpoint is configured".to_owned());
        let endpoint = self.endpoints.get(index).ok_or_else(none)?;
        let send = |is_retry| {
            let token = self.token(endpoint, is_retry)?;
            self.post(endpoint, method, token.as_deref(), request, timeout)
        };
        let result = match send(false) {
            // A token expires, and ends with any change of users or roles.
            Err(error @ EtcdError::Denied(_))
                if self.login.is_some() && !lacks_permission(&error) =>
            {
                send(true)
            }
            result => result,
        };
        if matches!(result, Err(EtcdError::Unreachable(_))) {
            // A token names a Raft index, and etcd holds each request until it has reached that.
            // A restored cluster starts its log again, so with this token it would never answer.
            *self.token.lock().unwrap_or_else(PoisonError::into_inner) = None;
            let next = index.saturating_add(1).checked_rem(self.endpoints.len()).unwrap_or(0);
            // Another thread may have moved on already.
            self.current
                .compare_exchange(index, next, Ordering::Relaxed, Ordering::Relaxed)
                .unwrap_or_default();
        }
        result
    }

    fn token(&self, endpoint: &str, renew: bool) -> Result<Option<String>, EtcdError> {
        let Some(login) = &self.login else { return Ok(None) };
        let cached = || self.token.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(token) = cached().clone().filter(|_| !renew) {
            return Ok(Some(token));
        }
        let password = (login.password)().map_err(EtcdError::Settings)?;
        let request = Authenticate { name: &login.user, password: &password };
        let Token { token } =
            self.post(endpoint, "auth/authenticate", None, &request, LOGIN_TIMEOUT)?;
        *cached() = Some(token.clone());
        Ok(Some(token))
    }

    fn post<R: DeserializeOwned>(
        &self,
        endpoint: &str,
        method: &str,
        token: Option<&str>,
        request: &impl Serialize,
        timeout: Duration,
    ) -> Result<R, EtcdError> {
        // tidy: reads the errors of etcd and of the HTTP client
        let body =
            serde_json::to_vec(request).map_err(|why| EtcdError::Refused(why.to_string()))?;
        let extra = Duration::from_secs((body.len() / BYTES_A_SECOND) as u64);
        // Without this header, a member that has lost its leader lets the request time out.
        let mut post = self
            .agent
            .post(format!("{endpoint}/v3/{method}"))
            .header("Grpc-Metadata-hasleader", "true");
        if let Some(token) = token {
            post = post.header("Authorization", token);
        }
        let post = post.config().timeout_global(Some(timeout.saturating_add(extra))).build();
        let failed = |why: ureq::Error| unreachable(endpoint, &why.to_string());
        let mut response = post.send(&body[..]).map_err(failed)?;
        let bytes = response.body_mut().with_config().limit(RESPONSE_MAX).read_to_vec();
        let (bytes, status) = (bytes.map_err(failed)?, response.status());
        if status.is_success()
            && let Ok(parsed) = serde_json::from_slice(&bytes)
        {
            return Ok(parsed);
        }
        Err(match serde_json::from_slice(&bytes) {
            Ok(failure) => classify(endpoint, failure),
            Err(_) if bytes.starts_with(b"CommonName") => EtcdError::Denied(
                "with authentication enabled, the client certificate must have no common name"
                    .to_owned(),
            ),
            Err(_) if bytes.starts_with(b"Client sent an HTTP request") => {
                EtcdError::Unreachable(format!("{endpoint}: it uses TLS, so write https://"))
            }
            Err(_) => EtcdError::Unreachable(format!(
                "{endpoint}: unexpected response ({status}); is it etcd 3.4 or later, with its \
                 gRPC gateway enabled?"
            )),
        })
    }
}

/// True if etcd knows the user, but none of its roles allows the request.
fn lacks_permission(error: &EtcdError) -> bool {
    // tidy: reads the errors of etcd
    matches!(error, EtcdError::Denied(why) if why == "permission denied")
}

/// A failed connection, with its likely cause if that is a TLS setting.
fn unreachable(endpoint: &str, why: &str) -> EtcdError {
    // tidy: reads the errors of etcd and of the HTTP client
    let has = |texts: &[&str]| texts.iter().any(|text| why.contains(text));
    let cause = if has(&["UnknownIssuer", "BadSignature"]) {
        " (`store.ca` must be the CA that signed etcd's certificate)"
    } else if has(&["invalid peer certificate"]) {
        " (etcd's certificate must be valid for this host, and signed by `store.ca`)"
    } else if !has(&["end of file", "corrupt message", "reset by peer", "Peer disconnected"]) {
        ""
    } else if endpoint.starts_with("https:") {
        " (if this etcd does not use TLS, write http://)"
    } else {
        " (if this etcd uses TLS, write https://)"
    };
    EtcdError::Unreachable(format!("{endpoint}: {why}{cause}"))
}

/// Sorts a failure by its gRPC code. etcd reuses codes, so some need the message too.
fn classify(endpoint: &str, Failure { code, message }: Failure) -> EtcdError {
    // tidy: reads the errors of etcd and of the HTTP client
    let message = message.trim_start_matches("etcdserver: ").to_owned();
    let has = |text| message.contains(text);
    match code {
        8 if has("database space exceeded") => EtcdError::Full,
        11 if has("compacted") => EtcdError::Contended,
        5 if has("lease not found") => EtcdError::Deposed,
        7 | 16 => EtcdError::Denied(message),
        _ if has("auth") || has("user name is empty") => EtcdError::Denied(message),
        1 | 2 | 4 | 13 | 14 => EtcdError::Unreachable(format!("{endpoint}: {message}")),
        8 if has("too many requests") => EtcdError::Unreachable(format!("{endpoint}: {message}")),
        _ => EtcdError::Refused(message),
    }
}
