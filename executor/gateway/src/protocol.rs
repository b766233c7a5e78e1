//! The messages of the control socket. A connection carries one request and one reply, each a line
//! of JSON.
//!
//! Runs with different builds share a gateway, so fields may be added but never changed. Messages
//! hold private keys, so few have `Debug`.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::SocketAddr,
};

use executor_proxy::{
    gateway_status::Counts,
    parts::{DrainLimits, Route, Table},
};
use reconciler_model::{
    id::{Fence, GroupId, PlanHash, RevisionDigest, Uuid},
    observed::{
        answers::Update,
        gateways::DomainCheck,
        pages::{Backend, Judging},
    },
    run_record::Expulsions,
    time::Timestamp,
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};

pub use crate::released::{Answers, SentFigures};

/// Raise it when fields are added. A gateway is never replaced by a build with a lower one.
pub(crate) const LEVEL: u32 = 8;
/// The control socket, in the gateway's directory.
pub(crate) const SOCKET: &str = executor_proxy::daemon::SOCKET;
/// The name that it has until its gateway has taken over.
pub(crate) const NEXT_SOCKET: &str = "control.next";
/// The ports for other hosts. Each user of a machine takes the first that is free.
pub const PEER_PORTS: std::ops::Range<u16> = 7437..7501;

/// A machine as one run knows it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    pub run: Uuid,
    /// `PROVIDER/HOST`, or another word for the driver's machine.
    pub name: String,
}

/// All that a run wants of a gateway.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Entry {
    /// The run's name, for messages.
    pub run_name: String,
    /// The run's own certificate, which each of its gateways shows and demands of the others.
    pub identity: Pem,
    /// The `HOST:PORT` of each member that a route leads through.
    pub peers: BTreeMap<String, String>,
    /// The nodes here to which other members may connect.
    pub inlets: Vec<Route>,
    /// The nodes of each service, and each node that is listed by itself.
    pub pools: BTreeMap<String, Table>,
    /// The pool behind each address of the driver's machine that a relay here leads to.
    pub outlets: BTreeMap<SocketAddr, String>,
    /// True if a connection goes through the driver's machine when no host of its pool answers.
    pub falls_back: bool,
    /// For the ingress, the local address of the tunnel to each service.
    pub tunnels: BTreeMap<String, SocketAddr>,
    pub ingress: Option<Ingress>,
    /// For the ingress, by service.
    pub lineups: BTreeMap<String, Lineup>,
    /// The hosts whose connections are refused.
    pub expelled: Expulsions,
}

/// The revisions of a service's nodes.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Lineup {
    /// The open update.
    pub update: Option<Update>,
    /// The update whose answers are compared, which may have finished.
    pub judging: Option<Judging>,
    /// The applications behind these nodes, for which their answers count too.
    pub backends: BTreeMap<GroupId, Backend>,
    /// The request that a new revision must answer as well as the old one, before it gets visitors.
    pub front_page: Option<FrontRequest>,
    /// True while visitors stay on the old nodes, because another service lacks the new assets.
    pub awaits_assets: bool,
    /// The revision that gets all visitors during a rollback.
    pub only_with_assets: Option<RevisionDigest>,
    /// By attempt.
    pub revisions: BTreeMap<Uuid, RevisionDigest>,
    /// The attempts that have left the table to be stopped.
    pub stopping: BTreeSet<Uuid>,
}

/// A `GET` as a node sees it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FrontRequest {
    pub host: String,
    pub path: String,
    pub is_https: bool,
}

/// The HTTP that a member serves.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ingress {
    pub http: SocketAddr,
    pub https: SocketAddr,
    pub rules: Vec<Rule>,
    /// By domain.
    pub certificates: BTreeMap<String, Pem>,
    /// The answer to each token of an ACME challenge.
    pub challenges: BTreeMap<String, String>,
    /// The rules of services with a login. A gateway that is too old to ask for it knows none of them.
    #[serde(default)]
    pub protected_rules: Vec<Rule>,
    /// By service.
    #[serde(default)]
    pub options: BTreeMap<String, Options>,
    /// Each as `IP/LENGTH`.
    #[serde(default)]
    pub trusted_proxies: Vec<String>,
    #[serde(default)]
    pub trusted_headers: Vec<String>,
    /// True if the names under `localhost` are served only to clients on this machine.
    #[serde(default)]
    pub hides_localhost: bool,
    /// The end of each certificate.
    #[serde(default)]
    pub expiries: BTreeMap<String, Timestamp>,
    /// The domains that stay on HTTP until their first certificate. The gateway fills this in.
    #[serde(default)]
    pub still_plain: BTreeSet<String>,
}

/// The treatment of one service's requests. The fields are those of the service in the file.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Options {
    pub login: Option<Login>,
    pub sticky: bool,
    pub strip_path: bool,
    pub buffer: bool,
    pub max_body: Option<u64>,
    pub response_timeout_ms: Option<u64>,
    pub idle_timeout_ms: Option<u64>,
    pub error_pages: BTreeMap<String, String>,
}

/// The `USER:PASSWORD` of `basic_auth`, without its text.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    pub salt: Uuid,
    /// `None` if the driver cannot read the secret. The gateway then keeps the digest that it has.
    pub digest: Option<PlanHash>,
}

/// Sends the requests for a domain and a path to a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub domain: String,
    pub path: String,
    pub service: String,
    pub has_tls: bool,
    /// The domain to which they are redirected instead.
    #[serde(default)]
    pub redirect_to: Option<String>,
}

/// A chain of certificates with its private key.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pem {
    pub chain: String,
    pub key: String,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Request {
    /// Replaces the member's entry, unless that has a later version and the same identity. It starts
    /// the gateway if none runs. With `upgrades`, it also replaces one of another build.
    Apply {
        member: Member,
        version: (Fence, u64),
        entry: Box<Entry>,
        upgrades: bool,
    },
    /// Removes the entry. The gateway exits after its last one. If the entry has a later fence, it
    /// stays, and the reply is its report.
    Remove {
        #[serde(flatten)]
        member: Member,
        /// Release 0.1.2 neither sends nor reads it.
        #[serde(default)]
        fence: Option<Fence>,
    },
    Report(Member),
    /// Counts the open connections and requests of these services.
    Load(Member, Vec<String>),
    /// Replies when no connection to a node that left the pools is in use, or at its limit.
    Drain {
        member: Member,
        attempt: Uuid,
        #[serde(flatten)]
        limits: DrainLimits,
    },
    /// Tells whether a run could have this ingress, and changes nothing.
    Check(Uuid, Box<Ingress>),
    /// Replies `Done` if this machine can connect to the `HOST:PORT`. It needs no running gateway.
    Dial(String),
    /// Replies `Done` if this port is open on an address of this machine that others may reach.
    IsOpen(u16),
    /// Requests the front page of these services from the gateway's ports, as a visitor would.
    #[serde(rename = "visit")]
    CheckDomains(Member, Vec<String>),
    /// The last `limit` lines of a run's access log that are later than `after`, in microseconds.
    AccessLog {
        run: Uuid,
        after: u64,
        limit: usize,
    },
    /// The gateway's level and executable.
    Build,
    /// From a newer gateway, which then gets the listeners.
    HandOver,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reply {
    Done,
    /// No gateway runs, or it lacks the entry.
    Absent,
    Report(Report),
    Load(u64),
    /// The connections that are still in use.
    Drained(usize),
    Refused(Obstacle),
    AccessLog(Vec<Access>),
    #[serde(rename = "visited")]
    DomainsChecked(Vec<DomainCheck>),
    /// The level, and the device and inode of the executable.
    Build(u32, (u64, u64)),
}

/// The state of an entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub version: (Fence, u64),
    /// The port for other members, if the entry has inlets.
    pub peer_port: Option<u16>,
    /// The members that do not answer, each with the error.
    pub unreachable: BTreeMap<String, String>,
    /// Why its ingress is not served.
    pub obstacle: Option<Obstacle>,
    /// By service.
    pub counts: BTreeMap<String, Counts>,
    /// Those of each service whose update is judged.
    pub figures: BTreeMap<String, SentFigures>,
    /// The same for a driver of release 0.1.3.
    pub answers: BTreeMap<String, Answers>,
    /// The figures of applications behind a service.
    pub backend_figures: Vec<(GroupId, SentFigures)>,
    /// The number of connections at which the file descriptors have run out, if they did recently.
    pub shortage: Option<usize>,
}

/// The reason that an ingress cannot be served.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Obstacle {
    /// Another run has the domain.
    Claimed {
        domain: String,
        run_name: String,
    },
    CannotBind {
        address: SocketAddr,
        errno: i32,
    },
}

/// One line of the access log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    /// When the response ended, in microseconds since 1970.
    pub at: u64,
    pub service: String,
    pub text: String,
}

impl Login {
    pub fn digest_of(salt: Uuid, login: &[u8]) -> PlanHash {
        PlanHash::of(&[&salt.as_bytes()[..], login].concat())
    }
}

impl Ingress {
    pub(crate) fn all_rules(&self) -> impl Iterator<Item = &Rule> {
        self.rules.iter().chain(&self.protected_rules)
    }

    /// Takes the certificates and logins that it lacks from `earlier`. A driver that has lost one, or
    /// waits for another, must not lock visitors out.
    pub(crate) fn inherit(&mut self, earlier: &Self) {
        for rule in self.rules.iter().chain(&self.protected_rules).filter(|rule| rule.has_tls) {
            let domain = &rule.domain;
            if self.certificates.contains_key(domain) {
                continue;
            }
            if let Some(pem) = earlier.certificates.get(domain) {
                self.certificates.insert(domain.clone(), pem.clone());
                self.expiries
                    .extend(earlier.expiries.get(domain).map(|end| (domain.clone(), *end)));
            } else if earlier.still_plain.contains(domain)
                || earlier.all_rules().any(|old| old.domain == *domain && !old.has_tls)
            {
                self.still_plain.insert(domain.clone());
            }
        }
        for (service, options) in &mut self.options {
            if let Some(login @ Login { digest: None, .. }) = &mut options.login
                && let Some(Options { login: Some(known), .. }) = earlier.options.get(service)
            {
                login.clone_from(known);
            }
        }
    }

    /// The end of the certificate of `domain`, which is in the past if it has none.
    pub(crate) fn certified_until(&self, domain: &str) -> Timestamp {
        if !self.certificates.contains_key(domain) {
            return Timestamp::ZERO;
        }
        self.expiries.get(domain).copied().unwrap_or(Timestamp::MAX)
    }

    /// The addresses to listen on, each with whether it is for HTTPS.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = (SocketAddr, bool)> + use<> {
        let https = self.all_rules().any(|rule| rule.has_tls).then_some((self.https, true));
        [(self.http, false)].into_iter().chain(https)
    }

    /// A domain that both want on one port.
    pub(crate) fn clash<'a>(&'a self, other: &Self) -> Option<&'a str> {
        let is_shared = self.addresses().any(|ours| other.addresses().any(|theirs| ours == theirs));
        let theirs: BTreeSet<_> = other.all_rules().map(|rule| &rule.domain).collect_tree();
        let rule = self.all_rules().find(|rule| is_shared && theirs.contains(&rule.domain))?;
        Some(&rule.domain)
    }
}

impl Member {
    /// The name without its provider. Empty for the driver's machine.
    pub(crate) fn host(&self) -> &str {
        self.name.split_once('/').map_or("", |(_, host)| host)
    }

    /// The name of the driver's machine.
    pub const DRIVER: &str = "driver";
    /// The file in a run's state directory with the certificate that its members share.
    pub const IDENTITY_FILE: &str = "gateways/identity.pem";
}

impl Obstacle {
    pub(crate) fn cannot_bind(address: SocketAddr, error: &io::Error) -> Self {
        Self::CannotBind { address, errno: error.raw_os_error().unwrap_or_default() }
    }

    /// Says what is wrong on `machine`, and what to do.
    pub fn explain(&self, machine: &str) -> (String, String) {
        let (address, error) = match self {
            Self::Claimed { domain, run_name } => {
                let advice = "remove the domain from one of the two files, or take that run down";
                return (
                    format!("run {run_name:?} already serves {domain} on {machine}"),
                    advice.into(),
                );
            }
            Self::CannotBind { address, errno } => (address, io::Error::from_raw_os_error(*errno)),
        };
        let port = address.port();
        if error.kind() == io::ErrorKind::PermissionDenied {
            let advice = format!(
                "allow it there with `echo net.ipv4.ip_unprivileged_port_start={port} | sudo tee \
                 /etc/sysctl.d/levelhead.conf && sudo sysctl --system`, or set `http` and `https` \
                 in [ingress] to ports from 1024 up"
            );
            (format!("the user may not listen on port {port} of {machine}"), advice)
        } else if error.kind() == io::ErrorKind::AddrInUse {
            let advice = format!(
                "stop the program that `sudo ss -lntp sport = :{port}` shows there, or set `http` \
                 and `https` in [ingress] to other ports"
            );
            (format!("port {port} of {machine} is in use"), advice)
        } else {
            let advice = "set `http` and `https` in [ingress] to addresses of that machine";
            (format!("cannot listen on {address} of {machine}: {error}"), advice.into())
        }
    }
}
