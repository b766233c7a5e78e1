//! Counts requests, and keeps the access log of each run.
//!
//! A line has the time in microseconds, the service and the text. Queries are left out, since they
//! often hold tokens.

use std::{
    collections::VecDeque,
    fmt::Arguments,
    fs::{self, File},
    hash::{BuildHasher as _, Hash as _, Hasher as _, RandomState},
    io::{self, BufRead as _, BufReader, Seek as _, SeekFrom, Write as _},
    net::IpAddr,
    path::{Path, PathBuf},
    sync::{
        Arc, LazyLock, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    task::Poll,
    time::{Duration, Instant, SystemTime},
};

use executor_proxy::{
    gateway_status::{Counts, LATENCY_BOUNDS, PERIOD_SECONDS},
    parts::Node,
};
use executor_util::{atomic_file::if_found, mutex::locked, task};
use hyper::{
    Method, Request, Response, StatusCode, Uri, Version,
    header::{COOKIE, USER_AGENT},
    http::uri::Authority,
};
use reconciler_model::{
    id::{RevisionDigest, Uuid},
    observed::{
        answers::Outcome,
        pages::{Keys, PageVisit},
    },
    time::Millis,
};

use super::{
    bodies::{Download, Next},
    checks::{self, AGENT},
    connection::Client,
    forward::STICKY,
    routes::Target,
};
use crate::{
    protocol::{Access, FrontRequest},
    share::Service,
};

const DIR: &str = "access";
/// The size at which a log replaces the previous one.
const FILE_MAX: u64 = 32 << 20;
/// The most bytes that wait to be written. Further lines are dropped, because traffic matters more.
const WAITING_MAX: usize = 16 << 20;
/// The most lines of one reply.
const LINES_MAX: usize = 10_000;
/// The bytes of a path that are logged. Readers rely on it to redact a path that was cut.
const PATH_MAX: usize = 512;
/// The status of a request whose client left before the response, as in nginx.
const CLIENT_LEFT: u16 = 499;
/// A visitor who leaves sooner has not waited for a missing node.
const PATIENCE: Duration = Duration::from_secs(1);
/// Stands for a service, a host or a node that a request has none of.
const UNKNOWN: &str = "-";
const ASSETS: &str =
    "css js mjs map wasm woff woff2 ttf otf eot png jpg jpeg gif svg webp avif ico";

#[derive(Default)]
pub(crate) struct Counters(Mutex<Counts>);

pub(crate) struct AccessLog {
    run: Uuid,
    /// The lines that are not written yet, and the time of the last.
    waiting: Mutex<(Vec<u8>, u64)>,
}

/// The result of a visitor's request.
struct Served {
    revision: Option<RevisionDigest>,
    is_error: bool,
}

/// A request. It is counted and logged when this is dropped.
pub(super) struct Visit {
    client: Arc<Client>,
    /// The address of the visitor.
    ip: IpAddr,
    service: Option<Arc<Service>>,
    method: Method,
    host: Option<Authority>,
    uri: Uri,
    version: Version,
    began: Instant,
    /// The status, and the time until the response began.
    answer: Option<(u16, Duration)>,
    pub(super) node: Option<Arc<Node>>,
    pub(super) bytes: u64,
    /// True for the request of `up`, which is no evidence of what visitors get.
    pub(super) is_own: bool,
    pub(super) keys: Keys,
    /// For a plain `GET`: its URL as the node sees it, and whether it came by HTTPS.
    pub(super) sent: Option<(Uri, bool)>,
    /// True if `sticky` has chosen the node.
    pub(super) is_pinned: bool,
    /// The outcome to count at the end, since a body may still break off, and the longest wait so far.
    pub(super) outcome: Option<(Outcome, Millis)>,
    /// Set while the visitor waits for more of the body.
    stalled_since: Option<Instant>,
    was_overdue: AtomicBool,
}

pub(super) fn millis(time: Duration) -> Millis {
    Millis::new(time.as_millis().try_into().unwrap_or_default())
}

fn keys_of<B>(request: &Request<B>, host: Option<&Authority>) -> Keys {
    // The secret key keeps a visitor from making one request pass for another.
    static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    let mut hasher = HASHER.build_hasher();

    (request.method(), host.map(Authority::as_str), request.uri().path()).hash(&mut hasher);
    let page = hasher.finish();
    request.uri().query().hash(&mut hasher);
    let url = hasher.finish();

    hasher.write_u8(0);
    for (name, value) in request.headers() {
        for part in value.as_bytes().split(|byte| *byte == b';').map(<[u8]>::trim_ascii) {
            // The cookie of `sticky` changes with each release.
            if name != COOKIE || !part.starts_with(STICKY.as_bytes()) {
                (name, part).hash(&mut hasher);
            }
        }
    }
    Keys { page, url, request: hasher.finish() }
}

impl Counters {
    pub(crate) fn read(&self) -> Counts {
        locked(&self.0).clone()
    }

    fn add(&self, status: u16, latency: Duration, served: Option<&Served>) {
        let micros = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
        let bucket = LATENCY_BOUNDS.iter().position(|bound| micros <= bound * 1_000);
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let mut counts = locked(&self.0);
        counts.classes[usize::from(status / 100).clamp(1, 5) - 1] += 1;
        counts.micros = counts.micros.saturating_add(micros);
        if let Some(bucket) = bucket {
            counts.latencies[bucket] += 1;
        }
        let Some(&Served { revision, is_error }) = served else { return };
        let period = counts.period(now.as_secs() / PERIOD_SECONDS, revision);
        period.requests += 1;
        period.errors += u64::from(is_error);
        if let Some(bucket) = bucket {
            period.latencies[bucket] += 1;
        }
    }
}

impl Visit {
    pub(super) fn new<B>(
        client: &Arc<Client>,
        ip: IpAddr,
        target: Option<&Arc<Target>>,
        request: &Request<B>,
        host: Option<&Authority>,
    ) -> Box<Self> {
        client.activity.begin_request();
        // It travels with the response, which is moved often.
        Box::new(Self {
            client: Arc::clone(client),
            ip,
            service: target.map(|target| Arc::clone(&target.service)),
            method: request.method().clone(),
            host: host.cloned(),
            uri: request.uri().clone(),
            version: request.version(),
            began: Instant::now(),
            answer: None,
            node: None,
            bytes: 0,
            is_own: request.headers().get(USER_AGENT).is_some_and(|agent| agent == AGENT),
            keys: keys_of(request, host),
            sent: None,
            is_pinned: false,
            outcome: None,
            stalled_since: None,
            was_overdue: AtomicBool::new(false),
        })
    }

    pub(super) fn path(&self) -> &str {
        self.uri.path()
    }

    /// True for a path such as `/static/app.3f2a.css`.
    pub(super) fn is_for_asset(&self) -> bool {
        let ending = self.path().rsplit_once('.');
        ending.is_some_and(|(_, ending)| {
            ASSETS.split(' ').any(|known| known.eq_ignore_ascii_case(ending))
        })
    }

    /// Counts for the revision of its node. A host that is lost says nothing about a release.
    pub(super) fn count(&self, outcome: Outcome, waited: Millis) {
        let (Some(service), Some(node)) = (&self.service, &self.node) else { return };
        if self.is_own || node.is_cut_off() {
            return;
        }
        let keys = self.keys;
        if outcome == Outcome::Abandoned && service.revisions.was_overdue(node, keys, waited) {
            self.was_overdue.store(true, Ordering::Relaxed);
        }

        let is_repeatable = self.sent.is_some();
        let visit = PageVisit { keys, path: self.path(), outcome, waited, is_repeatable };
        for lead in service.revisions.count(node, &visit, self.is_pinned, || self.own_request()) {
            task::spawn(checks::recheck(Arc::downgrade(service), lead));
        }
    }

    /// A request for the same URL, without the visitor's headers.
    fn own_request(&self) -> FrontRequest {
        let (uri, is_https) = self.sent.clone().unwrap_or_default();
        let host = self.host.as_ref().map_or("", Authority::as_str).to_owned();
        FrontRequest { host, path: uri.to_string(), is_https }
    }

    /// True if the visitor gave up on a slow node, or while no node could be reached. Somebody who
    /// cancels an upload may have no node yet either.
    fn has_given_up(&self, latency: Duration) -> bool {
        let lacks_node = self.answer.is_none()
            && latency >= PATIENCE
            && self.node.as_ref().map_or(self.method.is_safe(), |node| node.is_cut_off());
        lacks_node || self.was_overdue.load(Ordering::Relaxed)
    }

    /// Follows the body of the response. A pause in it counts like the wait for its head.
    pub(super) fn note_body(&mut self, next: &Next) {
        let Some((Outcome::Served, waited)) = self.outcome else { return };
        let Poll::Ready(frame) = next else {
            self.stalled_since.get_or_insert_with(Instant::now);
            return;
        };
        let pause = self.stalled_since.take().map_or(waited, |since| millis(since.elapsed()));
        let outcome = if let Some(Err(_)) = frame { Outcome::Failed } else { Outcome::Served };
        self.outcome = Some((outcome, waited.max(pause)));
    }

    /// True if a 400 or a 404 means that a page is gone. Assets are renamed by each release.
    pub(super) fn is_for_page(&self) -> bool {
        self.method.is_safe() && !self.is_for_asset()
    }

    /// Logs an answer that the visitor does not get.
    pub(super) fn log_try(&self, node: &Node, status: StatusCode) {
        self.log(status.as_u16(), self.began.elapsed(), &node.route.name, " unused");
    }

    fn log(&self, status: u16, latency: Duration, node: &str, remark: &str) {
        let Self { ip, method, version, bytes, .. } = self;
        let host = self.host.as_ref().map_or(UNKNOWN, Authority::as_str);
        let host = &host[..host.floor_char_boundary(PATH_MAX)];
        let path = &self.path()[..self.path().floor_char_boundary(PATH_MAX)];
        let ms = latency.as_millis();
        let text = format_args!(
            "{ip} {method} {host}{path} {version:?} {status} {bytes}B {ms}ms {node}{remark}"
        );
        match &self.service {
            Some(service) => service.log.add(&service.name, text),
            None => log_without_service(&self.client, text),
        }
    }

    /// Lets the request end with the body of `response`.
    pub(super) fn of(mut self: Box<Self>, mut response: Response<Download>) -> Response<Download> {
        self.answer = Some((response.status().as_u16(), self.began.elapsed()));
        let version = self.version;
        response.body_mut().set_visit(self, version);
        response
    }
}

impl Drop for Visit {
    fn drop(&mut self) {
        self.client.activity.end_request();
        match (self.outcome, self.stalled_since) {
            (Some(_), Some(since)) => self.count(Outcome::Abandoned, millis(since.elapsed())),
            (Some((outcome, waited)), None) => self.count(outcome, waited),
            (None, _) => {}
        }
        let (status, latency) = self.answer.unwrap_or_else(|| (CLIENT_LEFT, self.began.elapsed()));
        if let Some(service) = &self.service {
            let served = (!self.is_own).then(|| Served {
                revision: self.node.as_ref().and_then(|node| service.revisions.revision_of(node)),
                is_error: status >= 500
                    || matches!(self.outcome, Some((Outcome::Failed, _)))
                    || self.has_given_up(latency),
            });
            service.counters.add(status, latency, served.as_ref());
        }
        self.log(status, latency, self.node.as_ref().map_or(UNKNOWN, |node| &node.route.name), "");
    }
}

/// Logs a request that could not be parsed.
pub(super) fn log_unreadable(client: &Client, status: u16) {
    log_without_service(client, format_args!("{} - -/ - {status} 0B 0ms -", client.ip));
}

/// Such a request may have been meant for any run on the port.
fn log_without_service(client: &Client, text: Arguments<'_>) {
    for log in &client.port.routes().logs {
        log.add(UNKNOWN, text);
    }
}

/// The previous file of a run, and the current one.
fn paths(dir: &Path, run: Uuid) -> [PathBuf; 2] {
    [format!("{run}.log.1"), format!("{run}.log")].map(|name| dir.join(DIR).join(name))
}

impl AccessLog {
    pub(crate) fn new(run: Uuid) -> Self {
        Self { run, waiting: Mutex::default() }
    }

    fn add(&self, service: &str, text: Arguments<'_>) {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros();
        let (lines, last) = &mut *locked(&self.waiting);
        if lines.len() >= WAITING_MAX {
            return;
        }
        // A reader continues after a time, so no two lines have the same.
        *last = u64::try_from(now).unwrap_or_default().max(*last + 1);
        drop(writeln!(lines, "{last} {service} {text}"));
    }

    pub(super) fn take_waiting(&self) -> Vec<u8> {
        std::mem::take(&mut locked(&self.waiting).0)
    }

    /// Writes the waiting lines in the working directory. Errors are ignored.
    pub(crate) fn flush(&self) {
        let lines = self.take_waiting();
        if lines.is_empty() {
            return;
        }
        let [previous, current] = paths(".".as_ref(), self.run);
        if fs::metadata(&current).is_ok_and(|file| file.len() >= FILE_MAX) {
            drop(fs::rename(&current, previous));
        }
        let file = fs::create_dir_all(DIR)
            .and_then(|()| File::options().create(true).append(true).open(current));
        drop(file.and_then(|mut file| file.write_all(&lines)));
    }
}

fn parse(line: &[u8]) -> Option<Access> {
    let mut words = str::from_utf8(line).ok()?.strip_suffix('\n')?.splitn(3, ' ');
    Some(Access {
        at: words.next()?.parse().ok()?,
        service: words.next()?.into(),
        text: words.next()?.into(),
    })
}

/// The last `limit` lines of a run that are later than `after`.
pub(crate) fn read(dir: &Path, run: Uuid, after: u64, limit: usize) -> io::Result<Vec<Access>> {
    let (limit, mut found) = (limit.min(LINES_MAX), VecDeque::new());
    for path in paths(dir, run).iter().rev() {
        let Some(file) = if_found(File::open(path))? else { continue };
        let (mut end, mut file) = (file.metadata()?.len(), BufReader::new(file));
        // Reads blocks from the end. A block has the lines that start after its first byte.
        while end > 0 {
            let start = end.saturating_sub(64 * 1024);
            let mut at = file.seek(SeekFrom::Start(start))?;
            if start > 0 {
                at += file.skip_until(b'\n')? as u64;
            }
            let (mut block, mut line) = (Vec::new(), Vec::new());
            while at <= end && file.read_until(b'\n', &mut line)? > 0 {
                at += line.len() as u64;
                block.extend(parse(&std::mem::take(&mut line)));
            }
            for access in block.into_iter().rev() {
                if access.at <= after || found.len() >= limit {
                    return Ok(found.into());
                }
                found.push_front(access);
            }
            end = start;
        }
    }
    Ok(found.into())
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use reconciler_model::id::Uuid;

    #[test]
    fn log_is_read_back_across_blocks_and_files_without_a_gap() {
        let (dir, run) = (tempfile::tempdir().unwrap(), Uuid::from_bytes([1; 16]));
        std::fs::create_dir(dir.path().join(super::DIR)).unwrap();
        for (path, times) in super::paths(dir.path(), run).iter().zip([1..4_000, 4_000..9_000]) {
            // Each line has 64 bytes, so that some start exactly where a block does.
            let mut text = String::new();
            times.for_each(|at| writeln!(text, "{at:08} web {:50}", "GET").unwrap());
            std::fs::write(path, text).unwrap();
        }
        let times = |after, limit| -> Vec<_> {
            super::read(dir.path(), run, after, limit).unwrap().iter().map(|it| it.at).collect()
        };
        assert_eq!(times(0, usize::MAX), (1..9_000).collect::<Vec<_>>());
        assert_eq!(times(3_990, usize::MAX), (3_991..9_000).collect::<Vec<_>>());
        assert_eq!(times(0, 2), [8_998, 8_999]);
    }
}
