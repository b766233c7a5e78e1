//! The seeded bugs of a [`Script`](crate::Script). [`Bug`] is released and cannot grow.
//!
//! Each must violate one particular invariant, so a run with a defect checks no other.

use std::sync::Arc;

use checkpoint::model::recovered::Recovered;
use reconciler_core::{
    cost::Ledger,
    desired::Scheduled,
    release::Kind,
    run_record::{RunRecord, TaskStage},
};
use serde::{Deserialize, Serialize};

use super::catalog::Bug;
use crate::world::{
    config::CRON,
    hosts::{HOSTS, OWN},
    training::TRAIN,
};

/// Declares each defect with the invariant that it violates. `by` names a [`Bug`] that injects it.
macro_rules! defects {
    ($($(#[$doc:meta])* $name:ident => $invariant:literal $(by $bug:ident)?,)*) => {
        /// A seeded bug.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Defect {
            $($(#[$doc])* $name,)*
        }

        impl Defect {
            pub const ALL: &[Self] = &[$(Self::$name,)*];
            const INVARIANTS: &[&str] = &[$($invariant,)*];
            const BUGS: &[&[Bug]] = &[$(&[$(Bug::$bug)?],)*];
        }
    };
}

defects! {
    /// A provider does not declare the capacity of its hosts.
    CapacityDropped => "host-capacity",
    /// A provider gives every host the labels of the first.
    LabelsMixedUp => "placed-by-rules",
    /// A provider reports the nodes of an unreachable host as gone.
    OutageIsAbsence => "unreachable-is-not-gone",
    /// A new driver loses the marks of hosts.
    MarksForgotten => "closed-host-unused",
    /// A drain only cordons.
    DrainIsCordon => "drained-host-empty",
    /// A single-writer volume is read as a shared one.
    AccessIgnored => "single-writer",
    /// The writer of a volume gets the `stop_grace` of a node without data.
    GraceShortened => "writer-has-time",
    /// A provider reports a tenth of a lease's price.
    PriceUnderstated => "hourly-limit",
    /// A new driver loses the spend.
    SpendForgotten => "spend-capped",
    /// A new driver starts each `ttl` again.
    TtlForgotten => "ttl-ends",
    /// A new driver loses the restarts that the budget has counted.
    RestartsForgotten => "restarts-budgeted",
    /// A new driver loses the failed attempts of a job.
    AttemptsForgotten => "attempts-counted",
    /// A missing reading counts as no load.
    MissingIsZero => "count-follows-load",
    /// `down_after` is read as a millisecond.
    DelaySkipped => "count-follows-load",
    /// `together` is read as false.
    TogetherIgnored => "starts-together",
    /// A fetch reports success, and has brought nothing.
    FetchFaked => "outputs-kept",
    /// A save counts as the confirmation of its plan.
    SaveConfirmed => "save-is-harmless",
    /// A window is read as an hour long.
    WindowMisread => "disrupts-in-window",
    /// The supply check lets every image pass.
    VerdictIgnored => "image-verified",
    /// The supply check remembers that an image has passed.
    VerdictCached => "update-verified-first",
    /// The provider `rented` reports a workload as running without starting it.
    StartFaked => "migration-keeps-capacity",
    /// A provider hides a lease instead of destroying it.
    DestroyFaked => "migration-commits-last",
    /// A failed probe counts as passed.
    ProbeFaked => "only-ready-get-traffic",
    /// A group behind a service gets no probe of its port.
    PortUnprobed => "only-ready-get-traffic",
    /// The table of a service is sent only every ten seconds.
    TableDelayed => "unrouted-before-stop",
    /// The run counts as converged while the driver still has checks open.
    ChecksIgnored => "converged-is-probed",
    /// The journal acknowledges a commit without intents before it has written it.
    PermitEarly => "work-follows-journal",
    /// A permit does not notice a takeover.
    PermitUnfenced => "work-is-fenced",
    /// A backup never ends.
    BackupHangs => "backups-end",
    /// A backup does not stop the writers of its volume.
    BackupStopIgnored => "backup-stops-writers",
    /// A copy is archived although its volume changed meanwhile.
    TornCopyArchived => "archive-of-one-moment",
    /// The copy of a moving volume succeeds without its data.
    CopyFaked => "moves-keep-data",
    /// A host adds each list of standing orders to those that it has.
    OrdersNotWithdrawn => "standing-orders-current",
    /// The orders that limit jobs never reach a host.
    JobOrdersOmitted => "time-limit-ordered",
    /// A host does not stop a job at its `time_limit`.
    TimeLimitLeftToDriver => "time-limit-holds",
    /// A new driver does not know which problems were reported.
    ProblemsForgotten => "problems-reported-once",
    /// `up` does not adopt the nodes that a copy of the journal lacks.
    SurvivorsNotAdopted => "recovery-keeps-nodes",
    /// A returning host does not get the list of expelled hosts.
    ExpulsionUnheard => "returned-host-is-harmless",
    /// A driver does not know that it lacks code.
    MissingCodeIgnored => "stop-needs-code",
    /// A failed setup is reported as a success.
    SetupIgnored => "setup-before-commit",
    /// A new driver has lost the results of releases.
    ResultsForgotten => "results-final",
    /// A new driver takes the secrets of an unfinished deploy as the current ones.
    SecretsPromoted => "secrets-belong",
    /// A file without `deploy.atomic` rolls back only the group that has failed.
    AtomicIgnored => "atomic-goes-back",
    /// A new driver has lost the shape from before the open release.
    BaselineForgotten => "atomic-restores-all",
    /// A new driver does not know for which groups the rest of a release waits.
    AwaitedForgotten => "logins-stay",
    /// A host denies that it reaches a gateway which the driver cannot.
    DialDenied => "gateway-keeps-node",
    /// A gateway confirms a table, and keeps its old routes.
    RoutesKept => "gateways-current",
    /// A gateway confirms the drain of a node that it still routes to.
    DrainFaked => "drained-at-gateways",
    /// A gateway ignores the answers to challenges.
    ChallengeDropped => "challenge-answered",
    /// A new driver loses the count of failed orders.
    OrdersForgotten => "orders-limited",
    /// A standby takes over with a copy of the journal that lacks the last record.
    StandbyBehind => "failover-is-quiet",
    /// A new driver loses the list of releases.
    ReleasesForgotten => "releases-recorded",
    /// A new driver reads the oldest kept revision in place of every other.
    KeptMixedUp => "rollback-restores",
    /// A new driver does not know that the last firing was handled.
    FiringForgotten => "firing-runs-once",
    /// A new driver starts a schedule from its own time.
    MissedFiringDropped => "firing-not-missed",
    /// A new driver loses the run that an attempt belongs to.
    RunForgotten => "firing-runs-once",
    /// A group without probes is read as if it had `observation = "0s"`.
    TrialSkipped => "first-node-survives",
    /// `observation` is not read.
    ObservationIgnored => "successor-is-proven",
    /// A provider reports a listing that failed as a partial one.
    FailedListingHidden => "plan-is-listed",
    /// A new driver loses the removals that wait for a listing.
    RemovalForgotten => "removal-is-listed",
    /// `canary` is not read.
    CanaryIgnored => "canary-pauses",
    /// A group behind domains gets no `max_errors` by default.
    TrafficUnjudged => "broken-release-stops",
    /// The gateways count no errors.
    ErrorsUncounted => "broken-release-stops",
    /// They count the errors of an outage only for new nodes.
    OutageMiscounted => "good-release-stays",
    /// A gateway repeats a stranger's request with the header that makes it fail.
    StrangerBelieved => "good-release-stays",
    /// The file loses `judge_for`.
    JudgeForIgnored => "late-failure-undone",
    /// The file does not say that the site needs its database.
    DependencyIgnored => "good-release-stays",
    /// The group with the assets is not known to share the domain.
    NeighbourIgnored => "assets-stay",
    /// The `Retry-After` of the authority does not reach the driver.
    DeferralDropped => "retry-after-obeyed",
    /// Nor does its renewal information.
    AdviceDropped => "revoked-is-ordered",
    /// A fixed port is read as `"auto"`.
    PortIgnored => "port-once-per-host",
    /// A default surge is taken for one that the user asked for.
    FilesIgnored => "no-surge-over-data",
    /// A provider does not report the files of a node.
    FilesUnreported => "stays-with-files",
    /// A provider reports twice a lease's price, so that a node waits for money that is there.
    PriceOverstated => "converges",
    /// A destroyed lease is only hidden, so that its group grows beyond its count.
    LeaseLeaked => "within-count",
    /// A machine confirms its deadline without storing it.
    DeadlineDropped => "deadline-armed",
    /// A machine that is to stop at its deadline destroys itself.
    DiskNotKept => "machine-keeps-outputs",
    /// A provider reports a machine as stopped without stopping it.
    StopFaked => "stuck-machine-stops",
    /// A provider does not report that a machine is stopped.
    StopUnreported => "settled-services-run",
    /// A provider sends each effect twice.
    EffectDoubled => "one-effect",
    /// `parallelism` is not read.
    ParallelismIgnored => "parallelism",
    /// A provider repeats an effect whose response was lost.
    RetriedBlindly => "doubt-looked-at",
    /// A new driver resumes each operation as if its checkpoint needed no inspection.
    LanesIgnored => "safe-hold-inspected",
    /// A new driver does not wait for the end of a backoff.
    BackoffSkipped => "waits-out" by BackoffForgotten,
    /// A new driver repeats the first step of the run.
    CreateReplayed => "attempt-once",
    /// A new driver reads its records from an old copy of the journal.
    RecordsRevived => "identity-new",
    /// A provider addresses each effect to the first lease that it has.
    LeasesMixedUp => "own-only",
    /// A destroyed lease is only hidden, and stays beside its successor.
    OldLeaseLeaked => "one-lease",
    /// The same for the machine of a completed job.
    MachineLeaked => "paying-stops",
    /// The same for the node of a one-off command.
    OneOffLeaked => "one-off-removed",
    /// The journal wakes the driver whenever it is polled.
    JournalAlwaysWakes => "sleeps",
    /// The journal writes records only together with an intent.
    RecordsUnwritten => "disk-is-memory",
    /// A new driver has an old policy in its records, decides nothing, and claims to be idle.
    PolicyStale => "steady-writes-nothing",
    /// The journal does not keep the intent of a resource.
    ResourceIntentUnwritten => "resource-intent-first",
    /// A handler inspects a resource during an effect on it.
    ResourceCallDoubled => "resource-one-call",
    /// A handler reports a resource as created without creating it.
    EnsureFaked => "created-first",
    /// A new driver loses the record of a node that uses a resource.
    UserForgotten => "removed-last",
    /// The journal marks each volume for deletion.
    DeletionInvented => "data-kept",
    /// A handler reports a resource as removed without removing it.
    RemovalFaked => "resources-accounted",
    /// The journal reports a full disk for ten seconds too long.
    RoomUnnoticed => "pauses-while-full",
    /// A new driver takes each rollback for a deploy.
    RollbackForgotten => "rollback-unblocks",
    /// The journal stores a rate limit as the cause of each failure.
    RateLimitBlamed => "postponed-is-no-failure",
    /// The journal keeps the first revision of each record.
    RevisionUnwritten => "run-starts-current",
    /// A new driver does not know that a deploy is in progress.
    DeployForgotten => "migration-finishes",
    /// `up` asks to keep the release, and so retries nothing.
    RetrySkipped => "fix-accepted",
    /// A new driver loses the revisions that releases have replaced.
    OldCodeForgotten => "schedule-awaits-migration",
    /// The writer's mount is read as read-only, so that a backup stops nobody.
    WriterUnlisted => "backup-stops-writers",
    /// A new driver does not know which nodes a backup has stopped.
    BackupStopForgotten => "backup-starts-writers",
    /// The archive of a failed backup counts for `keep` like a good one.
    FailedArchiveCounted => "good-archive-kept",
    /// A new driver does not know that a restore has begun.
    RestoreRequeued => "restore-spares-writes",
    /// The data that is deleted belongs to another slot than the journal says.
    DataOfOtherSlot => "slot-data-goes-last",
    /// A new driver does not know that a move waits for its nodes.
    ArrivalForgotten => "failed-move-returns",
    /// All runs of a job use one folder.
    RunsMixedUp => "own-checkpoints",
    /// `outputs.shared` is read as false.
    SharedIgnored => "ranks-share-files",
    /// A provider does not say that its machines have files, so a job gets no default outputs.
    DataUndeclared => "paying-stops",
    /// A job that sets no `attempts` gets five.
    JobRetried => "own-failure-final",
    /// `at_once` is not read.
    AtOnceIgnored => "trials-take-turns",
    /// The provider of a sweep does not say that it rents machines.
    RentUndeclared => "sweeps-hold",
    /// The planner does not know that a provider is a cluster.
    ClusterUndeclared => "gateway-stays",
    /// A cluster does not report that it restarts and probes its workloads.
    HealingUnreported => "cluster-follows-the-run",
    /// A cluster does not report that a workload is not ready.
    UnreadyUnreported => "unready-is-noticed",
    /// A cluster does not report that its Ingress lacks an address.
    IngressTroubleUnreported => "gateway-stays",
    /// A cluster does not report that a claim is being deleted.
    ClaimDeletionUnreported => "deleted-claim-stays",
    /// The journal does not store which Pods call a service outside their cluster.
    CallersUnwritten => "callers-tie-driver",
    /// A new driver does not know which trials have completed.
    FinishedForgotten => "finished-work-stays",
    /// A lease does not say how long its machine may be idle.
    StopAfterUnreported => "idle-machine-stops",
    /// The journal writes only the heir of a machine.
    GiverUnwritten => "one-owner",
    /// The fetch before a handover reports success, and has brought nothing.
    LastFetchFaked => "handover-is-safe",
    /// A host does not report that it has restarted a node.
    HostRestartUnreported => "host-restarts-folded",
    /// A provider does not say that a host is unreachable.
    OutageUnreported => "problems-reported-once",
    /// The journal never writes the result of a release.
    ResultsUnwritten => "results-final",
    /// `env set` leaves out a group.
    VariableDropped => "release-is-as-asked",
    /// A plain rollback is read as one to the first release.
    RollbackTooFar => "rollback-is-exact",
    /// A plain rollback restores only the code of the groups that the run has now.
    RollbackOfCodeOnly => "rollback-is-exact",
    /// The provider does not report a node's database.
    DatabaseIgnored => "database-kept",
    /// `rollback` deploys the file.
    RollbackDeploys => "hazard-blocks-no-repair",
    /// A renamed volume is deployed without a refusal.
    EmptyDataUnchecked => "harm-needs-its-code",
    /// `--allow` with any code overrides every check.
    AllowLiftsAll => "harm-needs-its-code",
    /// A hazard is reported only after the change has been applied.
    RefusedTooLate => "refusal-changes-nothing",
    /// Every group behind a service surges.
    ServiceSurges => "only-web-surges",
    /// `up` does not compare the secrets of the nodes with their present values.
    SecretsUncompared => "secrets-current",
    /// The open port of a node is taken to be behind a firewall.
    FirewallAssumed => "exposed-node-stops",
    /// A request gets only the ten seconds of a stream to drain.
    RequestsCut => "requests-finish",
    /// A provider does not say how much memory a GPU has, so that none counts as full.
    GpuSizeUnreported => "full-gpu-unused",
    /// `history` says that each rollback has returned to the first release.
    NumberMisreported => "numbers-are-true",
    /// A provider does not report that a new workload has crashed.
    CrashUnreported => "results-are-true",
    /// A new driver has the trials of a `matrix` in the order of the file.
    TrialsReordered => "trials-keep-slots",
    /// A new driver loses the dependencies between groups that are restarting.
    OrderForgotten => "restarts-in-order" by GatesForgotten,

    // These tie a released bug to one invariant.
    EffectBeforeIntent => "intent-first" by EffectBeforeIntent,
    StaleFence => "fresh-fence" by StaleFence,
    LeaseForgotten => "lease-kept" by LeaseForgotten,
    ExitInvented => "loss-proven" by ExitInvented,
    BackoffForgotten => "backoff-kept" by BackoffForgotten,
    DeletionForgotten => "deletion-final" by DeletionForgotten,
    PendingForgotten => "one-open-step" by PendingForgotten,
    TornCommit => "step-backs-record" by TornCommit,
    GatesForgotten => "gates-shut" by GatesForgotten,
    UnfencedWrites => "numbers-rise" by UnfencedWrites,
    PromiseBeforeSync => "promise-kept" by PromiseBeforeSync,
    RolloutForgotten => "all-taken-over" by RolloutForgotten,
    OrphansHidden => "all-accounted" by OrphansHidden,
}

impl Defect {
    /// The invariant that it violates.
    pub const fn invariant(self) -> &'static str {
        Self::INVARIANTS[self as usize]
    }

    pub(crate) fn bug(self) -> Option<Bug> {
        Self::BUGS[self as usize].first().copied()
    }

    /// True if a provider only hides the leases that it should destroy.
    pub(crate) const fn leaks_leases(self) -> bool {
        matches!(
            self,
            Self::DestroyFaked
                | Self::LeaseLeaked
                | Self::OldLeaseLeaked
                | Self::MachineLeaked
                | Self::OneOffLeaked
        )
    }
}

/// Corrupts the recovered state as `defect` requires.
pub(crate) fn corrupt(defect: Option<Defect>, recovered: &mut Recovered) {
    if matches!(defect, Some(Defect::StandbyBehind | Defect::UserForgotten)) {
        recovered.records.pop();
    }
    if defect == Some(Defect::PolicyStale) {
        for record in &mut recovered.records {
            Arc::make_mut(&mut record.policy).restart.attempts += 1;
        }
    }
    if defect == Some(Defect::LanesIgnored) {
        crate::invariants::lanes::forget_lanes(recovered);
    }
    if defect == Some(Defect::AttemptsForgotten) {
        recovered.records.iter_mut().for_each(|record| record.backoff.failures = 0);
    }
    for record in recovered.records.iter_mut().filter(|_| defect == Some(Defect::RunForgotten)) {
        record.round = 0;
    }
    if let Some(row) = &mut recovered.shape {
        let mut origin = row.shape.origin().clone();
        let (releases, oldest) = (&mut origin.releases, row.shape.origin().releases.shapes.first());
        if matches!(defect, Some(Defect::ReleasesForgotten | Defect::DeployForgotten)) {
            releases.list.clear();
        } else if defect == Some(Defect::OldCodeForgotten) {
            releases.shapes.clear();
        } else if defect == Some(Defect::RollbackForgotten) {
            for release in &mut releases.list {
                Arc::make_mut(release).kind = Kind::Deploy;
            }
            releases.undone.clear();
        } else if defect == Some(Defect::BaselineForgotten) {
            if let Some(pending) = &mut releases.pending {
                Arc::make_mut(pending).baseline = u64::MAX;
            }
        } else if defect == Some(Defect::AwaitedForgotten) {
            if let Some(pending) = &mut releases.pending {
                Arc::make_mut(pending).awaited.clear();
            }
        } else if defect == Some(Defect::ResultsForgotten) {
            releases.abandoned.clear();
        } else if defect == Some(Defect::SecretsPromoted) {
            releases.values.current = releases.values.staged.clone().unwrap_or_default();
        } else if let Some(oldest) = oldest.filter(|_| defect == Some(Defect::KeptMixedUp)) {
            for kept in &mut releases.shapes {
                Arc::make_mut(kept).shape = oldest.shape.clone();
            }
        }
        row.shape = Arc::new(row.shape.with_origin(origin));
    }
    if let Some(row) = recovered.shape.as_mut().filter(|_| defect == Some(Defect::TrialsReordered))
    {
        let train = TRAIN.parse().expect("a valid group name");
        let mut settings = row.shape.settings(&train).cloned().unwrap_or_default();
        settings.trials.sort_by(|one, other| other.values.cmp(&one.values));
        row.shape = Arc::new(row.shape.as_ref().clone().with_settings(&train, settings));
    }
    if let Some(row) = recovered.shape.as_mut().filter(|_| defect == Some(Defect::MarksForgotten)) {
        let own = OWN.parse().expect("a valid provider name");
        for (host, _) in HOSTS {
            let open = row.shape.with_site_mark(&own, host, None);
            row.shape = Arc::new(open.at_generation(row.shape.generation));
        }
    }
}

/// Removes from the record of a run what `defect` loses.
fn forget(record: &mut RunRecord, defect: Defect) {
    if defect == Defect::ProblemsForgotten {
        record.problems.clear();
    } else if defect == Defect::ArrivalForgotten {
        record.arrival = None;
    } else if defect == Defect::ResultsForgotten {
        record.results.clear();
    } else if defect == Defect::RemovalForgotten {
        record.removals.clear();
    } else if defect == Defect::FinishedForgotten {
        record.jobs.clear();
    }
    let job = Scheduled::Job(CRON.parse().expect("a valid group name"));
    if let Some(mut firings) = record.timetable.get(&job).cloned() {
        if defect == Defect::FiringForgotten {
            firings.next = firings.runs.last().and_then(|run| run.due).or(firings.next);
        } else if defect == Defect::MissedFiringDropped {
            firings.cron = None;
        }
        record.timetable.set(&job, Some(firings));
    }
    for task in record.tasks.iter_mut().filter(|task| task.is_open()) {
        if defect == Defect::BackupStopForgotten {
            task.slots.clear();
        } else if defect == Defect::RestoreRequeued {
            task.stage = TaskStage::Queued;
        }
    }
}

/// Round-trips a ledger through JSON, as a real journal does, without the field that `defect` loses.
pub(crate) fn recovered_ledger(defect: Option<Defect>, ledger: &Ledger) -> Ledger {
    let mut ledger = ledger.clone();
    if let (Some(record), Some(defect)) = (&mut ledger.run_record, defect) {
        forget(Arc::make_mut(record), defect);
    }
    let mut stored = serde_json::to_value(ledger).expect("a ledger is written as JSON");
    for (loser, field) in [
        (Defect::SpendForgotten, "groups"),
        (Defect::TtlForgotten, "started"),
        (Defect::RestartsForgotten, "restarts"),
    ] {
        if let Some(fields) = stored.as_object_mut().filter(|_| defect == Some(loser)) {
            fields.remove(field);
        }
    }
    serde_json::from_value(stored).expect("a written ledger can be read back")
}
