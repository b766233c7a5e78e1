//! The facts that the invariants of placement, limits, changes and traffic are judged by.
//!
//! They are kept beside the driver's own accounts, and from other sources: the calls that providers
//! receive, the answers that they give, and the commands of the operator.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use checkpoint::model::record::{RecordWrite, ShapeSource};
use reconciler_core::{
    desired::{ClusterShape, NodeSpec, Scheduled},
    effect::{CommandKind, ExitStatus, FailureClass, NodeRequest},
    id::{Generation, GroupId, LogicalNodeId, RevisionDigest, Uuid},
    observed::{NodeRecord, NodeStage, ProbeAnswer},
    run_record::RunRecord,
    time::Timestamp,
};

use super::history::Call;
use crate::{
    bugs::defects::Defect,
    scenario::{event::Written, model::Input, script::Command},
    simulation::Simulation,
    world::{
        config::{CRON, RENTED},
        resources::{Origin, Resource},
    },
};

/// The time for which one dollar rents one lease, in milliseconds.
const LEASE_MS_PER_DOLLAR: u64 = 100_000;
/// The failed readiness probes in a row that make a node unready.
pub(crate) const READINESS_FAILURES: u32 = 2;

/// The life of one attempt, from the first request for its lease. Times are simulated milliseconds.
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(crate) struct Life {
    pub(crate) slot: LogicalNodeId,
    pub(crate) spec: Arc<NodeSpec>,
    pub(crate) revision: RevisionDigest,
    pub(crate) requested_at: u64,
    /// True once a workload was really started.
    pub(crate) has_run: bool,
    /// The version of the secret that its workload was last started with.
    pub(crate) secret: u32,
    /// When it was first started.
    pub(crate) started_at: Option<u64>,
    /// True once a readiness probe has really passed.
    pub(crate) has_passed: bool,
    /// True once a readiness probe did not pass, or its host was down.
    pub(crate) was_troubled: bool,
    /// True once a provider has lied about one of its effects.
    pub(crate) was_misreported: bool,
    /// True if its workload had succeeded when a driver took over.
    pub(crate) ended_before_takeover: bool,
    /// True once a driver has seen its workload, running or exited.
    was_seen: bool,
    /// True once the journal had it as failed.
    has_failed: bool,
    /// True once the journal had it as left behind on its host.
    pub(crate) was_left_behind: bool,
    /// True once an operator has forgotten its host.
    pub(crate) was_forgotten: bool,
    /// The driver that probes it, and the readiness probes that have failed in a row.
    failures: (usize, u32),
    /// The driver that has learned that it is not ready, and when.
    pub(crate) unready: Option<(usize, u64)>,
    /// When its host first went down, if it was its slot's only node and in good order then.
    pub(crate) cut_off_at: Option<u64>,
}

/// The outages of one host.
#[derive(Default)]
pub(crate) struct Outages {
    pub(crate) count: u32,
    /// When the last one began.
    pub(crate) since: u64,
    /// How often a driver has begun to report one.
    pub(crate) reports: u32,
}

/// The true spend.
#[derive(Default)]
pub(crate) struct Spend {
    /// The rented time of all leases together, up to the time `at`.
    lease_ms: u64,
    at: u64,
    /// The rented leases since then.
    leases: u64,
    /// The part of the rented time that a driver cannot know of.
    pub(crate) unseen_ms: u64,
    /// When the spend reached `max_total`, or will at this rate.
    pub(crate) ends_at: Option<u64>,
}

#[derive(Default)]
pub(crate) struct Truth {
    pub(crate) lives: BTreeMap<Uuid, Life>,
    pub(crate) spend: Spend,
    /// The shape that each release has replaced, by the number of that release.
    pub(crate) replaced: BTreeMap<u64, ClusterShape>,
    pub(crate) training: super::jobs::Training,
    pub(crate) oracle: super::deploys::oracle::Oracle,
    pub(crate) refusals: super::deploys::refusals::Refusals,
    /// When each group got its first lease since it last had a count of zero.
    pub(crate) first_lease: BTreeMap<GroupId, u64>,
    /// When the count, the revision or the power of each group last changed.
    pub(crate) changed_at: BTreeMap<GroupId, u64>,
    /// When the revision of each group was decided.
    pub(crate) revised_at: BTreeMap<GroupId, Timestamp>,
    /// The same for each revision, also once a rollback has replaced it.
    pub(crate) declared_at: BTreeMap<(GroupId, RevisionDigest), Timestamp>,
    /// When each restart was decided.
    pub(crate) restarts: Vec<Timestamp>,
    /// Each reading of the load, with the time at which it was taken.
    pub(crate) loads: Vec<(Timestamp, Option<u32>)>,
    /// The revisions of all groups after each change of one.
    pub(crate) releases: Vec<BTreeMap<GroupId, RevisionDigest>>,
    /// The wall clock times at which a firing began a run or was skipped.
    pub(crate) firings: Vec<u64>,
    /// The number of runs of the scheduled job, including those on request.
    pub(crate) runs: usize,
    /// True if that job has not been stopped or emptied since its last firing.
    pub(crate) is_firing: bool,
    /// The groups whose update an operator has ever asked to resume.
    pub(crate) resumed: BTreeSet<String>,
    /// The groups that an operator has ever asked to stop or to start, or whose count has changed.
    pub(crate) switched: BTreeSet<String>,
    /// The attempts that had failed for good when the operator last sent `up`.
    pub(crate) stuck_at_up: BTreeSet<Uuid>,
    /// By host.
    pub(crate) outages: BTreeMap<String, Outages>,
    /// When a driver last took a step without being able to act.
    pub(crate) hindered_at: u64,
    /// When the last slow listing of the hosts arrives. Until then, no driver has news of them.
    pub(crate) slow_listing_ends: u64,
    /// How often its host has restarted each attempt.
    pub(crate) host_restarts: BTreeMap<Uuid, u32>,
    /// The hosts that an operator has closed, and whether each is drained.
    pub(crate) closed: BTreeMap<String, bool>,
    /// The entry of `closed` that the last `uncordon` has removed.
    reopened: Option<(String, bool)>,
    /// The hosts that an operator has ever asked to drain.
    pub(crate) ever_drained: BTreeSet<String>,
    /// When each driver last saw each image pass, in simulated time and on the wall clock.
    pub(crate) verified: BTreeMap<(usize, String), (u64, Timestamp)>,
    /// The images that a check has refused.
    pub(crate) refused: BTreeSet<String>,
    /// The table of each driver, with the time at which it was sent.
    pub(crate) tables: BTreeMap<usize, (u64, Vec<Route>)>,
    /// The generation in which the run last settled.
    pub(crate) last_settled: Option<Generation>,
    /// The generation in which the run had settled before its last failover.
    pub(crate) settled_at: Option<Generation>,
    /// The slots that a late effect has changed since then.
    pub(crate) disturbed: BTreeSet<LogicalNodeId>,
    /// The groups whose last change of revision was an operator's rollback.
    pub(crate) rolled_back: BTreeSet<GroupId>,
    /// The last command that was answered before it could be stored, with the generation then.
    pub(crate) unstored: Option<(Generation, Command)>,
}

/// Notes the workloads that have succeeded, as a driver takes over.
pub(crate) fn note_takeover(sim: &mut Simulation) {
    for lease in sim.resources.leases.values() {
        if lease.exit == Some(ExitStatus::Code(0)) {
            sim.truth.update(lease.attempt, |life| life.ended_before_takeover = true);
        }
    }
}

/// A node that gets traffic.
pub(crate) struct Route {
    pub(crate) attempt: Uuid,
    pub(crate) is_probed: bool,
    /// True if its readiness probe can never pass, or its liveness probe has failed.
    pub(crate) has_failing_probe: bool,
    /// True if it has a readiness probe to run, and the driver reports the run as converged.
    pub(crate) is_vouched_for: bool,
}

impl Truth {
    pub(crate) fn requested(&mut self, request: &NodeRequest, now: u64) {
        self.lives.entry(request.attempt.uuid).or_insert_with(|| Life {
            slot: request.slot.clone(),
            spec: Arc::clone(&request.spec),
            revision: request.revision,
            requested_at: now,
            has_run: false,
            secret: 0,
            started_at: None,
            has_passed: false,
            was_troubled: false,
            was_misreported: false,
            ended_before_takeover: false,
            was_seen: false,
            has_failed: false,
            was_left_behind: false,
            was_forgotten: false,
            failures: (0, 0),
            unready: None,
            cut_off_at: None,
        });
    }

    pub(crate) fn update(&mut self, attempt: Uuid, change: impl FnOnce(&mut Life)) {
        if let Some(life) = self.lives.get_mut(&attempt) {
            change(life);
        }
    }

    /// Returns true if a lease counts towards the limits of its slot, its group and its host.
    pub(crate) fn counts(&self, resource: &Resource) -> bool {
        let life = self.lives.get(&resource.attempt);
        resource.origin == Origin::Ours && !life.is_some_and(|life| life.was_left_behind)
    }

    /// Records the answer to a readiness probe.
    pub(crate) fn probed(
        &mut self,
        attempt: Uuid,
        (process, now): (usize, u64),
        answer: &ProbeAnswer,
    ) {
        let Some(life) = self.lives.get_mut(&attempt) else { return };
        let earlier = if life.failures.0 == process { life.failures.1 } else { 0 };
        match answer {
            ProbeAnswer::Passed => {
                (life.has_passed, life.failures, life.unready) = (true, (process, 0), None);
            }
            ProbeAnswer::Unknown(_) => life.was_troubled = true,
            ProbeAnswer::Failed(_) => {
                (life.was_troubled, life.failures) = (true, (process, earlier + 1));
            }
        }
        if life.failures == (process, READINESS_FAILURES) {
            self.report_unready(attempt, process, now);
        }
    }

    pub(crate) fn report_unready(&mut self, attempt: Uuid, process: usize, now: u64) {
        self.update(attempt, |life| life.unready = Some((process, now)));
    }
}

/// The life of an attempt whose workload runs, and that has given no reason to replace it.
pub(crate) fn healthy(sim: &Simulation, attempt: Uuid) -> Option<&Life> {
    let resource = sim.resources.of_attempt(attempt).filter(|it| it.runs())?;
    let is_sound = sim.truth.counts(resource) && !sim.history.causes.contains(&attempt);
    sim.truth.lives.get(&attempt).filter(|life| is_sound && life.has_run && !life.was_troubled)
}

/// Records an effect that was applied.
pub(crate) fn applied(sim: &mut Simulation, call: &Call, is_new: bool) {
    if call.deadline < sim.now() {
        sim.truth.disturbed.insert(call.slot.clone());
    }
    let is_faked = sim.defect == Some(Defect::StartFaked) && call.provider == RENTED;
    if call.kind == CommandKind::StartBootstrap && !is_faked {
        let now = sim.now();
        let secret = sim.secret.version;
        sim.truth.update(call.attempt.uuid, |life| {
            life.secret = secret;
            life.started_at.get_or_insert(now);
            (life.has_run, life.failures, life.unready) = (true, (call.process, 0), None);
        });
        super::jobs::started(sim, call);
        if super::placement::is_writer(sim, &call.slot.group) {
            sim.attachments.data.writer_started = now;
        }
    }
    let lease = sim.resources.of_attempt(call.attempt.uuid).filter(|_| is_new);
    let is_wanted = sim.disk.shape().is_some_and(|row| row.shape.wanted(&call.slot).is_some());
    if is_wanted && lease.is_some_and(|lease| lease.origin == Origin::Ours) {
        let now = sim.now();
        sim.truth.first_lease.entry(call.slot.group.clone()).or_insert(now);
    }
}

/// Brings the spend up to date. Call it after every change of the leases.
pub(crate) fn count_spend(sim: &mut Simulation) {
    let Some(cap) = sim.setup().map(|setup| setup.max_total) else { return };
    let (now, leases) = (sim.now(), sim.resources.leases.values());
    let leases = leases.filter(|lease| lease.is_billed()).count() as u64;
    let last = &sim.truth.spend;
    let lease_ms = last.lease_ms + last.leases * (now - last.at);
    let ends_at = cap.and_then(|cap| {
        let left = (cap * LEASE_MS_PER_DOLLAR + last.unseen_ms).saturating_sub(lease_ms);
        let reached = last.ends_at.filter(|at| *at <= now);
        reached.or_else(|| (leases > 0).then(|| now + left.div_ceil(leases)))
    });
    sim.truth.spend = Spend { lease_ms, at: now, leases, ends_at, ..*last };
}

/// Records that a host has gone down.
pub(crate) fn cut_off(sim: &mut Simulation, host: &str) {
    let now = sim.now();
    let outages = sim.truth.outages.entry(host.to_owned()).or_default();
    outages.count += 1;
    outages.since = now;
    let there = sim.resources.leases.values().filter(|it| it.host() == Some(host));
    let is_steady = |resource: &Resource| {
        let wanted = sim.disk.shape().and_then(|row| row.shape.wanted(&resource.slot));
        sim.disk.record(&resource.slot).zip(wanted).is_some_and(|(record, wanted)| {
            let is_alone = record.attempt.uuid == resource.attempt && record.second.is_none();
            is_alone
                && record.is_ready()
                && !record.is_stopping()
                && record.revision == wanted.revision
        })
    };
    let there = there.map(|it| (it.attempt, healthy(sim, it.attempt).is_some() && is_steady(it)));
    for (attempt, is_in_order) in there.collect::<Vec<_>>() {
        sim.truth.update(attempt, |life| {
            life.was_troubled = true;
            life.cut_off_at = life.cut_off_at.or(is_in_order.then_some(now));
        });
    }
}

/// Records that an operator has sent a command. It may take effect from now on.
pub(crate) fn sent(sim: &mut Simulation, command: &Command) {
    sim.truth.refusals.note_sent(command);
    if let Command::Drain(host) | Command::Forget(host) = command {
        sim.truth.ever_drained.insert(host.clone());
    } else if let Command::Plain(Input::Resume(group)) | Command::Override(Input::Resume(group)) =
        command
    {
        sim.truth.resumed.insert(group.clone());
    } else if let Command::Plain(Input::Stop(subject) | Input::Start(subject)) = command {
        let group = subject.parse::<LogicalNodeId>().map(|slot| slot.group.to_string());
        sim.truth.switched.insert(group.unwrap_or_else(|_| subject.clone()));
    } else if let Command::Plain(Input::Restart(subject)) = command {
        // A restart starts nodes that are stopped, also those that a backup has stopped.
        let group = subject.parse::<LogicalNodeId>().map(|slot| slot.group.to_string());
        let group = group.unwrap_or_else(|_| subject.clone());
        let record = crate::world::data_tasks::stored_record(sim);
        if record.stopped().any(|(_, slot)| slot.group.as_str() == group) {
            sim.truth.switched.insert(group);
        }
    } else if *command == Command::Up {
        let stuck = sim.disk.records().filter(|record| record.is_stuck());
        sim.truth.stuck_at_up = stuck.map(|record| record.attempt.uuid).collect();
        sim.secret.sent = sim.secret.version;
    } else if let Command::Uncordon(host) = command {
        sim.truth.reopened = sim.truth.closed.remove_entry(host);
    } else if let Command::Cordon(host) = command {
        sim.truth.closed.entry(host.clone()).and_modify(|is_drained| *is_drained = false);
    }
}

/// Records that the command in progress was refused, and has changed nothing.
pub(crate) fn refused(sim: &mut Simulation) {
    if let Some(Command::Uncordon(_)) = sim.requests.front() {
        sim.truth.closed.extend(sim.truth.reopened.take());
    }
}

/// The operator's commands that a commit may come from.
pub(crate) fn commands_of<'a>(
    sim: &'a Simulation,
    written: &Written<'_>,
) -> impl Iterator<Item = &'a Command> {
    let before = written.shape.map(|shape| shape.generation);
    let unstored = sim.truth.unstored.as_ref().filter(|(from, _)| Some(*from) == before);
    sim.requests.front().into_iter().chain(unstored.map(|(_, command)| command))
}

/// Records that the command in progress was confirmed.
pub(crate) fn confirmed(sim: &mut Simulation) {
    if sim.requests.front() == Some(&Command::Up) {
        sim.secret.deployed = sim.secret.sent;
    }
    if let Some(command @ (Command::Cordon(host) | Command::Drain(host))) = sim.requests.front() {
        sim.truth.closed.insert(host.clone(), matches!(command, Command::Drain(_)));
    }
}

/// `host forget` leaves attempts behind and drops their records in one commit. Only the operator's
/// command says which, so that a driver cannot excuse a lost lease by listing it as given up.
fn note_forgotten(sim: &mut Simulation, written: &Written<'_>) {
    for command in commands_of(sim, written).cloned().collect::<Vec<_>>() {
        let Command::Forget(host) = command else { continue };
        for life in sim.truth.lives.values_mut().filter(|life| life.spec.site() == Some(&host)) {
            life.was_left_behind = true;
            life.was_forgotten = true;
        }
    }
}

/// Records a commit.
pub(crate) fn wrote(sim: &mut Simulation, written: &Written<'_>) {
    super::deploys::proof::note_updates(sim, written.process);

    if sim.config.is_none() {
        return;
    }
    super::handovers::wrote(sim, written);
    super::deploys::proof::wrote(sim, written);
    super::deploys::oracle::wrote(sim, written);
    super::deploys::refusals::wrote(sim, written);
    super::jobs::note_finished(sim);
    super::outages::problems::count_reports(sim, written);
    fired(sim, written);
    if let Some(row) = &written.commit.shape {
        reshaped(sim, written, &row.shape);
        if !revised(written.shape, &row.shape).is_empty()
            || rejects_release(written.shape, &row.shape)
            || reshapes(written.shape, &row.shape)
        {
            let last = row.shape.origin().releases.list.last();
            sim.truth
                .replaced
                .extend(last.map(|release| release.number).zip(written.shape.cloned()));
            sim.truth
                .releases
                .push(row.shape.groups().map(|it| (it.group.clone(), it.revision)).collect());
        }
    }
    if written.commit.shape.is_some() {
        note_forgotten(sim, written);
    }
    for write in &written.commit.records {
        let RecordWrite::Put(record) = write else { continue };
        // The `ttl` of a job ends with its last machine.
        let mut peers = sim.disk.records().filter(|peer| peer.slot.group == record.slot.group);
        if record.is_released() && peers.all(|peer| peer.is_released()) {
            sim.truth.first_lease.remove(&record.slot.group);
        }
        drop(peers);
        for old in record.left_behind() {
            sim.truth.update(old.attempt.uuid, |life| life.was_left_behind = true);
        }
        for one in record.attempts().filter(|one| one.stage.has_workload()) {
            sim.truth.update(one.attempt.uuid, |life| life.was_seen = true);
        }
        for one in record.attempts() {
            let NodeStage::Failed { failure, .. } = &one.stage else { continue };
            let lease = sim.resources.of_attempt(one.attempt.uuid);
            let has_exited = lease.is_some_and(|lease| lease.exit.is_some());
            sim.truth.update(one.attempt.uuid, |life| {
                life.was_seen |= has_exited && failure.class == FailureClass::Workload;
                life.has_failed = true;
            });
        }
        let before = written.before.get(&record.slot).and_then(Option::as_deref);
        if before.is_some_and(|before| is_restart(sim, before, record)) {
            sim.truth.restarts.push(written.commit.at);
        }
    }
}

/// Returns true if `after` is a new attempt for a workload that ran and failed, and that no operator
/// has changed since. A driver cannot count a workload that its provider denied, or lost unseen.
fn is_restart(sim: &Simulation, before: &NodeRecord, after: &NodeRecord) -> bool {
    let life = sim.truth.lives.get(&before.attempt.uuid);
    let wanted = sim.disk.shape().and_then(|row| row.shape.wanted(&after.slot));
    before.of_attempt(after.attempt).is_none()
        && (before.revision, before.round) == (after.revision, after.round)
        && life.is_some_and(|life| life.has_run && life.was_seen && life.has_failed)
        && wanted.is_some_and(|wanted| !wanted.power.is_off(after.slot.index))
}

/// True if `new` opens or undoes an atomic release. That is a release even if no revision changes.
fn rejects_release(old: Option<&ClusterShape>, new: &ClusterShape) -> bool {
    let Some(before) = old.map(|old| &old.origin().releases) else { return false };
    let last = new.origin().releases.list.last();
    let opens = before.baseline().is_none() && new.origin().releases.baseline().is_some();
    opens
        || before.baseline().is_some()
            && last.is_some_and(|last| {
                last.number > before.last_number()
                    && last.kind != reconciler_core::release::Kind::Deploy
            })
}

/// A change of groups, routes or schedules alone is a release too.
fn reshapes(old: Option<&ClusterShape>, new: &ClusterShape) -> bool {
    let releases = &new.origin().releases;
    old.is_some_and(|old| old.origin().releases.list.len() < releases.list.len())
        && releases.list.last().is_some_and(|last| last.reshapes)
}

/// The groups of `new` that have another revision than in `old`.
pub(crate) fn revised<'a>(old: Option<&ClusterShape>, new: &'a ClusterShape) -> Vec<&'a GroupId> {
    let before = |name| Some(old?.group(name)?.revision);
    let declared = new.groups().filter(|group| !group.spec.is_one_off());
    // A revision whose release was cut short gets a new one with its next nodes.
    let is_resumed = |group: &reconciler_core::desired::RunNodeGroupSpec| {
        old.is_some_and(|old| {
            group.count > 0
                && old.group(&group.group).is_some_and(|before| before.count == 0)
                && new.requested_generation() == new.generation
                && old.origin().releases.cut_short.contains(&group.group)
        })
    };
    declared
        .filter(|group| before(&group.group) != Some(group.revision) || is_resumed(group))
        .map(|group| &group.group)
        .collect()
}

/// Records the run or the skipped firing that a commit has for the scheduled job.
fn fired(sim: &mut Simulation, written: &Written<'_>) {
    let Some(shape) = sim.disk.shape().map(|row| Arc::clone(&row.shape)) else { return };
    let Some(group) = shape.groups().find(|group| group.group.as_str() == CRON) else {
        // A rollback has removed the job.
        sim.truth.is_firing = false;
        return;
    };
    let job = Scheduled::Job(group.group.clone());
    let last = |record: &RunRecord| record.timetable.get(&job)?.runs.last().cloned();
    let old = last(written.run_record).unwrap_or_default();
    let new = last(&crate::world::data_tasks::stored_record(sim)).unwrap_or_default();
    let is_begun = new.number != old.number;
    sim.truth.runs += usize::from(is_begun);
    if (is_begun && new.due.is_some()) || (!is_begun && new.skipped > old.skipped) {
        sim.truth.firings.push(written.commit.at.as_millis());
        sim.truth.is_firing = true;
    }
    sim.truth.is_firing &= group.count_on() > 0;
}

fn is_rollback(sim: &Simulation, written: &Written<'_>) -> bool {
    let by_operator =
        written.commit.shape.as_ref().is_some_and(|row| row.source == ShapeSource::Cli);
    by_operator
        && commands_of(sim, written).any(|command| {
            matches!(
                command,
                Command::Restore(_) | Command::RestoreGroup(_) | Command::Plain(Input::Rollback(_))
            )
        })
}

fn reshaped(sim: &mut Simulation, written: &Written<'_>, shape: &ClusterShape) {
    let now = sim.now();
    for group in shape.groups() {
        let (name, old) = (&group.group, written.shape.and_then(|old| old.group(&group.group)));
        if old.is_none_or(|old| old.revision != group.revision) {
            sim.truth.revised_at.insert(name.clone(), written.commit.at);
            sim.truth.declared_at.insert((name.clone(), group.revision), written.commit.at);
            let by_driver = shape.failed_updates().any(|(failed, _)| failed == name)
                || shape.origin().releases.last_of(name).is_some_and(|(release, _)| {
                    release.kind == reconciler_core::release::Kind::AutomaticRollback
                });
            if by_driver || is_rollback(sim, written) {
                sim.truth.rolled_back.insert(name.clone());
            } else {
                sim.truth.rolled_back.remove(name);
            }
        }
        if old.is_none_or(|old| {
            (old.count, old.revision, &old.power) != (group.count, group.revision, &group.power)
        }) {
            sim.truth.changed_at.insert(name.clone(), now);
        }
        if old.is_some_and(|old| old.count != group.count) {
            sim.truth.switched.insert(name.to_string());
        }
        if group.count == 0 {
            sim.truth.first_lease.remove(name);
        }
    }
    if written.shape.is_some_and(|old| old.budget().expiry.resets != shape.budget().expiry.resets) {
        sim.truth.spend = Spend { at: now, ..Spend::default() };
    }
}
