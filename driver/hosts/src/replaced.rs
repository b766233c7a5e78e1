//! Lets the driver of a server that was lost find out that it has been replaced, and stand down.
//!
//! It asks the hosts before it starts anything, and again whenever one refuses it or cannot be reached. If
//! none answers at its start, it goes on, so that a site survives a reboot of all servers.

use std::{collections::BTreeMap, io, process::Stdio, time::Duration};

use driver_config::delivered::Delivered;
use driver_controller::options::Options;
use driver_event_loop::context::Context;
use driver_mailbox::message::{Message, StopReason};
use driver_relocation::peer::{self, Peer, Target};
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::{ProviderEnv, expelled::TELL, journal_copy::CopyInfo, permit::Permit};
use executor_util::documents::Documents;
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use reconciler_core::{
    id::{Fence, ProviderName},
    observed::gateways::Machine,
    run_record::Expulsions,
};
use tokio::time::{Instant, sleep, timeout_at};

use crate::{
    feature::Hosts,
    retirement::Leftovers,
    reverted::{self, NewerCopy},
};

/// How long a starting driver waits for a first answer, and then for the other hosts. Commands wait
/// 15 seconds for its socket.
const FIRST_ANSWER_MAX: Duration = Duration::from_secs(10);
const OTHERS_MAX: Duration = Duration::from_secs(2);
const LIST_WAIT_MAX: Duration = Duration::from_secs(30);
const PERIOD: Duration = Duration::from_secs(2);
/// Hosts ban an address that keeps failing to log in.
const DENIED_PERIOD: Duration = Duration::from_mins(5);

/// The address of this server, if the run has its only journal here.
pub(crate) fn own_server(options: &Options) -> Option<String> {
    if Documents::of(options.paths.dir()).is_shared() {
        return None;
    }
    address(options)
}

/// The address of this server, for a run with `[driver] host`.
pub fn address(options: &Options) -> Option<String> {
    Delivered::beside(&options.base_dir.join("cluster.toml")).unwrap_or_default()?.server
}

/// True if this machine's copy of a journal in etcd says that the run has given up this server.
pub fn has_left(options: &Options) -> bool {
    let Some(address) = address(options) else { return false };
    let Ok(journal) = checkpoint::read_journal(options.paths.dir()) else { return false };
    let record = journal.ledger().ok().and_then(|ledger| ledger.run_record);
    let Some(record) = record.filter(|record| !record.expelled.hosts.is_empty()) else {
        return false;
    };
    let row = journal.shape().unwrap_or_default();
    row.is_some_and(|row| {
        reconciler_core::expulsion::has_left(&record.expelled, &row.shape, &address)
    })
}

pub(crate) fn journal_id(options: &Options) -> Option<String> {
    peer::journal_id(&Documents::of(options.paths.dir()))
}

/// The hosts of the file, by name.
pub fn hosts(options: &Options) -> BTreeMap<String, (ProviderName, Target)> {
    let mut hosts = BTreeMap::new();
    for (name, declared) in &options.providers {
        hosts.extend(
            Target::listed(&declared.options).map(|(host, target)| (host, (name.clone(), target))),
        );
    }
    hosts
}

pub(crate) fn peer(options: &Options, provider: &ProviderName, target: Target) -> Option<Peer> {
    let env = ProviderEnv {
        state_dir: options.paths.provider(provider),
        base_dir: options.base_dir.clone(),
        secrets: options.secrets.clone(),
    };
    Some(Peer::new(target, &options.providers.get(provider)?.options, &env, options.uuid))
}

fn is_replaced(options: &Options, fence: Fence, list: &Expulsions) -> bool {
    list.recovery.as_ref().is_some_and(|last| last.replaces(fence, journal_id(options).as_deref()))
}

/// The reason that a driver must not go on with its journal.
pub enum Obstacle {
    /// This list names its successor.
    Replaced(Expulsions),
    /// The server is a copy of the one at this address, which still runs.
    Twin(String),
    /// The server has returned from a snapshot.
    Reverted(Vec<NewerCopy>),
}

/// The question that a starting driver asks each host.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Question {
    /// A driver that awaits a command only compares its journal with the copies, and tries each host once.
    Copies,
    CopiesAndSuccessor,
}

/// Asks the hosts whether the driver with `fence` may go on.
pub async fn ask_at_start(options: &Options, fence: Fence, question: Question) -> Option<Obstacle> {
    let own = own_server(options)?;
    let mut itself = None;
    let mut answers = FuturesUnordered::new();
    for (host, (provider, target)) in hosts(options) {
        let is_own = target.to_string() == own;
        let Some(peer) = peer(options, &provider, target) else { continue };
        if is_own {
            itself = Some(peer);
        } else {
            answers.push(ask(host, peer, question));
        }
    }

    let mut deadline = Instant::now() + FIRST_ANSWER_MAX;
    let twin = timeout_at(deadline, is_twin(itself, options));
    let answers = async {
        let mut all = Vec::new();
        while let Ok(Some(answer)) = timeout_at(deadline, answers.next()).await {
            if let Some(answer) = answer {
                all.push(answer);
                deadline = deadline.min(Instant::now() + OTHERS_MAX);
            }
        }
        all
    };
    let (twin, answers) = tokio::join!(twin, answers);
    if twin == Ok(true) {
        return Some(Obstacle::Twin(own));
    }

    let mut newer = Vec::new();
    let mut successor = None;
    for Answer { host, peer, list, copy } in answers {
        if is_replaced(options, fence, &list) {
            successor = Some(list);
        }
        let Some(info) = copy else { continue };
        match reverted::compare(options, &info) {
            Ok(Some(reverted)) => newer.push(NewerCopy { host, peer, info, reverted }),
            Ok(None) => {}
            Err(error) => tracing::warn!(%error, host, "cannot compare the journal with its copy"),
        }
    }

    // A recovery at this very address is the driver's own, if its disk has gone back once more.
    let is_own_recovery =
        |list: &Expulsions| list.recovery.as_ref().is_some_and(|last| last.server == own);
    match successor {
        Some(list) if newer.is_empty() || !is_own_recovery(&list) => Some(Obstacle::Replaced(list)),
        _ if newer.is_empty() => None,
        _ => Some(Obstacle::Reverted(newer)),
    }
}

/// `itself` is the host at the address of the driver's server.
async fn is_twin(itself: Option<Peer>, options: &Options) -> bool {
    let Some(peer) = itself else { return false };
    peer.is_twin(options.paths.dir()).await.unwrap_or_else(|error| {
        tracing::debug!(%error, "cannot ask the address of this server who is there");
        false
    })
}

struct Answer {
    host: String,
    peer: Peer,
    list: Expulsions,
    copy: Option<CopyInfo>,
}

async fn ask(host: String, peer: Peer, question: Question) -> Option<Answer> {
    let list = match question {
        Question::CopiesAndSuccessor => until_answered(&peer).await,
        Question::Copies => Some(Expulsions::default()),
    };
    let Some(list) = list else {
        return Some(Answer { host, peer, list: Expulsions::default(), copy: None });
    };

    match peer.copy_info().await {
        Ok(copy) => Some(Answer { host, peer, list, copy }),
        Err(error) => {
            tracing::debug!(%error, host, "cannot ask a host for its copy of the journal");
            let has_answered = question == Question::CopiesAndSuccessor;
            has_answered.then_some(Answer { host, peer, list, copy: None })
        }
    }
}

/// Returns `None` if the host refuses the login.
async fn until_answered(peer: &Peer) -> Option<Expulsions> {
    loop {
        match peer.ask().await {
            Ok(list) => return Some(list),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return None,
            Err(error) => {
                tracing::debug!(%error, "cannot ask a host whether this driver was replaced");
            }
        }
        sleep(PERIOD).await;
    }
}

/// Stops what the run has given up on this server, once the journal is closed. Its data stays.
pub async fn stand_down(options: &Options, list: &Expulsions) {
    let Some(recovery) = &list.recovery else { return };
    tracing::error!("the run was recovered on {}; this driver stops for good", recovery.server);
    let local = Leftovers { host: "", kept: &[], fence: recovery.fence };
    let stopped = [
        driver_gateway::leave_this_machine(options.uuid).await,
        stop_as_host(options, list).await,
        local.remove(options.clone()).await.map_err(io::Error::other),
        peer::mark_replaced(options.paths.dir(), &recovery.server),
    ];
    for error in stopped.into_iter().filter_map(Result::err) {
        tracing::error!(%error, "cannot stand down in full; `levelhead up` does the rest");
    }
}

async fn stop_as_host(options: &Options, list: &Expulsions) -> io::Result<()> {
    let mut roots: Vec<_> =
        options.providers.values().map(|declared| peer::remote_dir(&declared.options)).collect();
    roots.dedup();
    for root in roots {
        let mut shell = tokio::process::Command::new("sh");
        shell.args([
            "-c",
            TELL,
            "sh",
            root,
            &options.uuid.to_string(),
            &serde_json::to_string(list)?,
        ]);
        let output = shell.stdin(Stdio::null()).output().await?;
        if !output.status.success() {
            return Err(io::Error::other(String::from_utf8_lossy(&output.stderr).into_owned()));
        }
    }
    Ok(())
}

pub(crate) struct AskHosts;

impl Work<Context> for AskHosts {
    type Key = String;
    type Item = (ProviderName, Target);
    type Output = Expulsions;
    type Error = io::Error;

    const NAME: &'static str = "check for a successor";
    const BASIS: Basis = Basis::Shape;
    const TIME_MAX: Option<Duration> = Some(Duration::from_secs(20));

    fn is_active(cx: &Context) -> bool {
        !cx.features.get::<Hosts>().refusing.is_empty()
    }

    fn due(cx: &Context) -> Vec<Due<String, Self::Item>> {
        let mut hosts = hosts(&cx.work.options);
        let refusing = &cx.features.get::<Hosts>().refusing;
        hosts.retain(|host, (provider, _)| {
            refusing.contains(&Machine::Host(provider.clone(), host.clone()))
        });
        hosts.into_iter().map(|(host, login)| Due::now(host, login)).collect()
    }

    fn start(
        cx: &mut Context,
        _: &String,
        (provider, target): &Self::Item,
        _: Permit,
    ) -> Option<Task<Expulsions, io::Error>> {
        let peer = peer(&cx.work.options, provider, target.clone())?;
        Some(Box::pin(async move { peer.ask().await }))
    }

    fn fold(
        cx: &mut Context,
        _: &String,
        _: &Self::Item,
        result: Result<Expulsions, Failure<io::Error>>,
    ) -> Duration {
        let is_denied = matches!(&result, Err(Failure::Failed(error)) if error.kind() == io::ErrorKind::PermissionDenied);
        if let Ok(list) = result
            && is_replaced(&cx.work.options, cx.controller.fence(), &list)
        {
            cx.work.replaced_by = Some(list);
        }
        // A successor of an earlier release leaves no list.
        let superseded_at = cx.features.get::<Hosts>().superseded_at;
        let is_over = superseded_at.is_some_and(|at| is_denied || at.elapsed() > LIST_WAIT_MAX);
        if is_over || cx.work.replaced_by.is_some() {
            cx.controller.stop_driving();
            // Sending fails only if the driver is stopping already.
            drop(cx.mailbox.send(Message::Stop(StopReason::Done)));
        }
        if is_denied { DENIED_PERIOD } else { PERIOD }
    }
}
