//! Keeps a backup of the journal on other hosts, for a driver on the server of `[driver] host`.
//!
//! A copy is due after every commit. While a change is in progress it waits a moment, so that it does
//! not slow down a deploy. A command ends only after its change has been copied. A job starts only once
//! a copy knows of it, so that a recovered driver does not run it again.

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use checkpoint::sqlite::maintenance::backup::{self, BackupError};
use driver_config::{delivered::Delivered, fingerprints::Fingerprints};
use driver_controller::options::Options;
use driver_event_loop::{EventLoop, context::Context, work_state::EarlyEnd};
use driver_mailbox::message::{Message, StopReason};
use driver_relocation::steps::reversion::has_host_reverted;
use driver_work::{Basis, Due, Failure, Mark, Task, Work};
use executor_plugin::{
    Provider, Sites,
    journal_copy::{CopyInfo, CopyOutcome, JournalCopy},
    permit::Permit,
};
use executor_source::id_of;
use executor_util::{
    atomic_file::if_found, documents::Documents, error::chain, task::spawn_blocking,
};
use reconciler_core::{
    desired::{ClusterShape, GroupKind},
    durable::Durable,
    effect::{Action, CommandKind, Intent},
    id::Generation,
    observed::{NodeRecord, conditions::ConditionFact, gateways::Machine},
    redact::Redacted,
    time::{Millis, Timestamp},
    tree::CollectTree as _,
};

use crate::{feature::Hosts, reverted};

/// The number of hosts that get a copy.
const COPIES: usize = 2;
/// The time between two copies while a change is in progress, or while only events are added.
const PERIOD: Duration = Duration::from_secs(2);
/// A large journal is copied less often, so that this takes at most a tenth of the driver's time.
const REST_FACTOR: u32 = 10;
/// A job starts without a copy after this time.
const JOB_WAIT_MAX: Duration = Duration::from_secs(20);
const RETRY: Duration = Duration::from_secs(10);
/// A copy that is this late is a problem, whatever holds it up.
const LATE_MAX: Duration = Duration::from_mins(10);
/// The backup in the state directory, while it is being sent.
const SCRATCH: &str = "journal-copy.db";

#[derive(Default)]
pub(crate) struct Copies {
    /// The state that the last copy has.
    copied: Option<Position>,
    /// The state of the copy that is under way.
    sent: Option<Position>,
    /// The state of the last try.
    tried: Option<Position>,
    /// When the first commit that no copy has was noticed.
    changed_at: Cell<Option<Instant>>,
    /// The end of the rest after the last copy.
    rest_until: Option<Instant>,
    /// When the next try fell due, until it has ended.
    due_at: Cell<Option<Instant>>,
    /// The hosts that have turned out to be the driver's own machine.
    pub(super) own_hosts: BTreeSet<Machine>,
    /// The copy that each host has acknowledged to this driver.
    stored: BTreeMap<Machine, CopyInfo>,
    is_enabled: bool,
    waiting_jobs: Vec<WaitingJob>,
}

struct WaitingJob {
    start: Durable<Intent>,
    commit: Mark,
    since: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Position {
    commit: Mark,
    generation: Generation,
    /// The number of the last backup or restore. A recovery must know of its archive.
    last_task: u64,
    has_open_operations: bool,
}

#[derive(PartialEq, Eq)]
pub(crate) struct Item {
    position: Position,
    /// True for the beginning or the end of a change that a command waits for.
    is_awaited: bool,
}

#[derive(Default)]
pub(crate) struct Outcome {
    /// The time that the backup took on this machine.
    took: Duration,
    /// Describes the copy, if one was made.
    info: Option<CopyInfo>,
    answers: Vec<(Machine, Result<CopyOutcome, Redacted>)>,
    /// The hosts that have lost a copy, each with the time of the earlier one that it had instead.
    reverted_hosts: Vec<(Machine, Timestamp)>,
}

impl Outcome {
    fn hosts_with(&self, outcome: CopyOutcome) -> impl Iterator<Item = &Machine> {
        let found = self.answers.iter().filter(move |(_, answer)| answer.as_ref() == Ok(&outcome));
        found.map(|(machine, _)| machine)
    }

    /// True if a host has kept its copy, because that has more than the journal.
    fn is_outdated(&self) -> bool {
        self.answers.iter().any(|(_, answer)| matches!(answer, Ok(CopyOutcome::HasOther(_))))
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum CopyError {
    #[error("cannot write it: {}", chain(.0))]
    Backup(#[from] BackupError),
    #[error("cannot prepare it: {0}")]
    Local(#[from] io::Error),
}

/// With etcd, every standby has a copy anyway. The simulator does not call this.
pub fn register(event_loop: &mut EventLoop) {
    let cx = &mut event_loop.cx;
    let is_on_server =
        matches!(Delivered::beside(&file_in(&cx.work.options.base_dir)), Ok(Some(_)));
    if is_on_server && !Documents::of(cx.paths.dir()).is_shared() {
        cx.features.get_mut::<Hosts>().copies.is_enabled = true;
        event_loop.work.register::<CopyJournal>();
        event_loop.work.register::<crate::replaced::AskHosts>();
    }
}

/// Returns `intent`, unless it starts a job and has to be copied first.
pub(crate) fn admit(cx: &mut Context, intent: Durable<Intent>) -> Option<Durable<Intent>> {
    let record = || cx.controller.cluster().record(&intent.get().slot);
    if cx.features.get::<Hosts>().copies.is_enabled
        && record().is_some_and(|node| needs_copy(node, &intent.get().action))
        && !reachable_hosts(cx).is_empty()
    {
        let job = WaitingJob { start: intent, commit: cx.journal.settled(), since: Instant::now() };
        cx.features.get_mut::<Hosts>().copies.waiting_jobs.push(job);
        return None;
    }
    Some(intent)
}

/// A recovered driver reads a job's result from its lease, so that stays until a copy has the result.
fn needs_copy(node: &NodeRecord, action: &Action) -> bool {
    let removes_result = action.kind() == CommandKind::DestroyLease && node.stage.is_completed();
    node.policy.kind == GroupKind::Job
        && (action.kind() == CommandKind::StartBootstrap || removes_result)
}

pub(crate) fn start_copied_jobs(cx: &mut Context) {
    let tried = cx.features.get::<Hosts>().copies.tried.map(|tried| tried.commit);
    let is_due =
        |job: &mut WaitingJob| tried >= Some(job.commit) || job.since.elapsed() > JOB_WAIT_MAX;
    for job in cx.features.get_mut::<Hosts>().copies.waiting_jobs.extract_if(.., is_due) {
        cx.dispatcher.dispatch(job.start);
    }
}

/// Reports a copy that has neither succeeded nor failed long after it fell due.
pub(crate) fn check_overdue(cx: &mut Context) {
    let due_at = cx.features.get::<Hosts>().copies.due_at.get();
    let is_failing = matches!(cx.controller.cluster().conditions().journal_backup, Some(Err(_)));
    if !is_failing && due_at.is_some_and(|at| at.elapsed() > LATE_MAX) {
        let why = Redacted::new("a copy is overdue, so a recovery would lack the latest changes");
        cx.controller.fold_condition(ConditionFact::JournalBackup(Err(why)));
    }
}

fn file_in(base_dir: &Path) -> PathBuf {
    base_dir.join("cluster.toml")
}

struct CopyJournal;

impl Work<Context> for CopyJournal {
    type Key = &'static str;
    type Item = Item;
    type Output = Outcome;
    type Error = CopyError;

    const NAME: &'static str = "journal copy";
    const BASIS: Basis = Basis::Records;
    const TIME_MAX: Option<Duration> = Some(Duration::from_mins(30));

    fn due(cx: &Context) -> Vec<Due<Self::Key, Item>> {
        let shape = cx.controller.shape();
        let copies = &cx.features.get::<Hosts>().copies;
        let record = cx.controller.cluster().run_record();
        let mut position = Position {
            commit: cx.journal.mark(Basis::Records),
            generation: shape.generation,
            last_task: record.last_task,
            has_open_operations: cx.controller.operations().any_open()
                || record.open_tasks().next().is_some(),
        };
        // `down` removes the copies, but only once the nodes are gone.
        let is_gone = shape.origin().down && !position.has_open_operations;
        if !cx.work.is_supervising || is_gone || shape.is_blank() || copies.copied == Some(position)
        {
            copies.due_at.set(None);
            return Vec::new();
        }
        let is_awaited = copies.tried.is_none_or(|tried| {
            tried.generation != position.generation
                || tried.last_task != position.last_task
                || (tried.has_open_operations && !position.has_open_operations)
        });

        let changed_at = copies.changed_at.get().unwrap_or_else(Instant::now);
        copies.changed_at.set(Some(changed_at));
        let due_at = if !copies.waiting_jobs.is_empty() {
            changed_at
        } else if !is_awaited {
            copies.rest_until.unwrap_or(changed_at).max(changed_at + PERIOD)
        } else if position.has_open_operations {
            changed_at + PERIOD
        } else {
            changed_at
        };
        copies.due_at.set(copies.due_at.get().or(Some(due_at)));

        // Only the time that is left goes through the wall clock, which may step back.
        let at = cx.now().after(millis(due_at.saturating_duration_since(Instant::now())));

        // A changed item would wait for its commit again, and a busy driver always has a newer one.
        position.commit = copies.tried.map(|tried| tried.commit).unwrap_or_default();
        vec![Due { key: "journal", item: Item { position, is_awaited }, at }]
    }

    fn start(
        cx: &mut Context,
        _: &Self::Key,
        item: &Item,
        permit: Permit,
    ) -> Option<Task<Outcome, CopyError>> {
        cx.features.get::<Hosts>().copies.changed_at.set(None);
        cx.features.get_mut::<Hosts>().copies.sent =
            Some(Position { commit: cx.journal.settled(), ..item.position });
        let hosts = reachable_hosts(cx);
        let source = Source {
            options: Arc::clone(&cx.work.options),
            shape: Arc::clone(cx.controller.shape()),
            now: cx.now(),
        };
        let options = Arc::clone(&cx.work.options);
        let stored = cx.features.get::<Hosts>().copies.stored.clone();
        Some(Box::pin(async move {
            if hosts.is_empty() {
                return Ok(Outcome::default());
            }
            let began = Instant::now();
            let copy =
                spawn_blocking(move || source.back_up()).await.map_err(io::Error::from)??;
            let took = began.elapsed();

            let outcome = Offer { permit, options, copy: &copy, stored }.send(hosts).await;
            fs::remove_file(&copy.file)?;
            Ok(Outcome { took, info: Some(copy.info), ..outcome? })
        }))
    }

    fn fold(
        cx: &mut Context,
        _: &Self::Key,
        _: &Item,
        result: Result<Outcome, Failure<CopyError>>,
    ) -> Duration {
        let copies = &mut cx.features.get_mut::<Hosts>().copies;
        copies.tried = copies.sent.take();
        copies.rest_until = Some(Instant::now() + RETRY);
        copies.due_at.set(None);
        let health = match result {
            Ok(outcome) => fold_answers(cx, &outcome),
            Err(failure) => Err(Redacted::new(&failure.to_string())),
        };
        cx.work.has_new_condition |= health.is_err();
        cx.controller.fold_condition(ConditionFact::JournalBackup(health));
        Duration::ZERO
    }

    fn delays_exit(item: &Item) -> bool {
        item.is_awaited
    }
}

/// Fails if the hosts have refused the copy. That none can be reached is a problem of its own.
fn fold_answers(cx: &mut Context, outcome: &Outcome) -> Result<(), Redacted> {
    if outcome.is_outdated() {
        tracing::warn!("a host has a newer copy of the journal; restarting to recover from it");
        cx.features.get_mut::<Hosts>().copies.waiting_jobs.clear();
        cx.controller.stop_driving();
        cx.work.early_end.get_or_init(|| EarlyEnd::Restart);
        // Sending fails only if the driver is stopping already.
        drop(cx.mailbox.send(Message::Stop(StopReason::Done)));
        return Ok(());
    }
    for (machine, to) in &outcome.reverted_hosts {
        // It is reported once, even if the host has not taken the new copy.
        cx.features.get_mut::<Hosts>().copies.stored.remove(machine);
        reverted::record_host(cx, machine, *to);
    }

    let now = Instant::now();
    let copies = &mut cx.features.get_mut::<Hosts>().copies;
    copies.own_hosts.extend(outcome.hosts_with(CopyOutcome::SameMachine).cloned());
    if let Some(info) = &outcome.info {
        let hosts = outcome.hosts_with(CopyOutcome::Stored);
        copies.stored.extend(hosts.map(|host| (host.clone(), info.clone())));
    }
    if let Some(host) = outcome.hosts_with(CopyOutcome::Superseded).next() {
        tracing::error!("{host} serves a driver that has taken over the run");
        copies.waiting_jobs.clear();
        cx.controller.stop_driving();
        // That driver's list says which nodes must stop here.
        let hosts = cx.features.get_mut::<Hosts>();
        hosts.refusing.insert(host.clone());
        hosts.superseded_at = Some(now);
        return Ok(());
    }
    if outcome.hosts_with(CopyOutcome::Stored).next().is_some() {
        copies.copied = copies.tried;
        copies.rest_until = Some(now + outcome.took * REST_FACTOR);
        return Ok(());
    }
    match outcome.answers.iter().find_map(|(_, answer)| answer.as_ref().err()) {
        Some(why) => Err(why.clone()),
        None => Ok(()),
    }
}

fn millis(duration: Duration) -> Millis {
    Millis::new(duration.as_millis().try_into().unwrap_or(u64::MAX))
}

/// The other hosts of the file that the driver is connected to, each with its provider.
fn reachable_hosts(cx: &Context) -> Vec<(Machine, Arc<dyn Provider>)> {
    let mut hosts = Vec::new();
    for (name, pool) in &cx.controller.shape().placement().pools {
        let Some(provider) = cx.work.providers.get(name) else { continue };
        let states = provider.sites().map(Sites::states).unwrap_or_default();
        for (site, outage) in states {
            let is_usable = outage.is_none() && pool.sites.contains_key(&site);
            let machine = Machine::Host(name.clone(), site);
            if is_usable && !cx.features.get::<Hosts>().copies.own_hosts.contains(&machine) {
                hosts.push((machine, Arc::clone(provider)));
            }
        }
    }
    hosts
}

struct Offer<'a> {
    permit: Permit,
    options: Arc<Options>,
    copy: &'a JournalCopy,
    /// The copy that each host is expected to have.
    stored: BTreeMap<Machine, CopyInfo>,
}

impl Offer<'_> {
    /// Offers the copy to one host after the other, until enough have it.
    async fn send(&self, hosts: Vec<(Machine, Arc<dyn Provider>)>) -> io::Result<Outcome> {
        let mut outcome = Outcome::default();
        for (machine, provider) in hosts {
            let Machine::Host(_, site) = &machine else { continue };
            let Some(sites) = provider.sites() else { continue };
            let expected = self.stored.get(&machine);
            let mut answer =
                sites.keep_journal(&self.permit, site, self.copy, expected.cloned()).await;

            // The host replaces another copy only once the journal is known to have all of it.
            if let Ok(CopyOutcome::HasOther(found)) = answer.clone()
                && reverted::compare(&self.options, &found)?.is_none()
            {
                if expected.is_some_and(|expected| has_host_reverted(expected, &found)) {
                    outcome.reverted_hosts.push((machine.clone(), found.made_at));
                }
                answer = sites.keep_journal(&self.permit, site, self.copy, Some(*found)).await;
                if matches!(answer, Ok(CopyOutcome::HasOther(_))) {
                    answer = Err(Redacted::new("another copy has arrived there meanwhile"));
                }
            }

            let is_refused =
                matches!(answer, Ok(CopyOutcome::Superseded | CopyOutcome::HasOther(_)));
            outcome.answers.push((machine, answer));
            if is_refused || outcome.hosts_with(CopyOutcome::Stored).count() == COPIES {
                break;
            }
        }
        Ok(outcome)
    }
}

struct Source {
    options: Arc<Options>,
    shape: Arc<ClusterShape>,
    now: Timestamp,
}

impl Source {
    fn back_up(&self) -> Result<JournalCopy, CopyError> {
        let Options { paths, base_dir, .. } = &*self.options;
        let file = paths.dir().join(SCRATCH);
        if_found(fs::remove_file(&file))?;
        let last_event = reverted::last_event(paths)?;
        let manifest = backup::make(paths.dir(), &file, self.now)?;
        let delivered = Delivered::beside(&file_in(base_dir)).map_err(io::Error::other)?;
        let ids: BTreeSet<String> =
            self.shape.needed_specs().filter_map(|spec| id_of(spec)).collect_tree();
        let mut keys = driver_documents::keys::of_driver(paths.dir())?;
        let fingerprints = Fingerprints::of_server(base_dir, paths.dir(), &self.shape)?;
        keys.insert(
            Fingerprints::FILE.to_owned(),
            serde_json::to_vec(&fingerprints).map_err(io::Error::from)?,
        );
        Ok(JournalCopy {
            info: CopyInfo {
                run: manifest.name,
                uuid: manifest.run,
                server: delivered.and_then(|file| file.server),
                fence: manifest.fence,
                generation: manifest.generation,
                made_at: manifest.made_at,
                last_event,
            },
            file,
            keys,
            snapshots: ids.into_iter().collect(),
        })
    }
}
