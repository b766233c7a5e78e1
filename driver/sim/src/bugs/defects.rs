//! The seeded bugs of a [`Script`](crate::Script). [`Bug`](crate::Bug) is released and cannot grow.
//!
//! Each must violate one particular invariant, so a run with a defect checks no other.

use std::sync::Arc;

use checkpoint::model::recovered::Recovered;
use reconciler_core::{
    cost::Ledger,
    desired::{ClusterShape, Scheduled},
};
use serde::{Deserialize, Serialize};

use crate::world::{
    config::CRON,
    hosts::{HOSTS, OWN},
};

/// A seeded bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Defect {
    /// A provider does not declare the capacity of its hosts.
    CapacityDropped,
    /// A provider gives every host the labels of the first.
    LabelsMixedUp,
    /// A provider reports the nodes of an unreachable host as gone.
    OutageIsAbsence,
    /// A new driver loses the marks of hosts.
    MarksForgotten,
    /// A drain only cordons.
    DrainIsCordon,
    /// A single-writer volume is read as a shared one.
    AccessIgnored,
    /// A provider reports a tenth of a lease's price.
    PriceUnderstated,
    /// A new driver loses the spend.
    SpendForgotten,
    /// A new driver starts each `ttl` again.
    TtlForgotten,
    /// A new driver loses the restarts that the budget has counted.
    RestartsForgotten,
    /// A new driver loses the failed attempts of a job.
    AttemptsForgotten,
    /// A missing reading counts as no load.
    MissingIsZero,
    /// `down_after` is read as a millisecond.
    DelaySkipped,
    /// `together` is read as false.
    TogetherIgnored,
    /// A fetch reports success, and has brought nothing.
    FetchFaked,
    /// A window is read as an hour long.
    WindowMisread,
    /// The supply check lets every image pass.
    VerdictIgnored,
    /// The supply check remembers that an image has passed.
    VerdictCached,
    /// The provider `rented` reports a workload as running without starting it.
    StartFaked,
    /// A provider hides a lease instead of destroying it.
    DestroyFaked,
    /// A failed probe counts as passed.
    ProbeFaked,
    /// The table of a service is sent only every ten seconds.
    TableDelayed,
    /// The journal acknowledges a commit without intents before it has written it.
    PermitEarly,
    /// A permit does not notice a takeover.
    PermitUnfenced,
    /// A backup never ends.
    BackupHangs,
    /// A backup does not stop the writers of its volume.
    BackupStopIgnored,
    /// The copy of a moving volume succeeds without its data.
    CopyFaked,
    /// A host adds each list of standing orders to those that it has.
    OrdersNotWithdrawn,
    /// A new driver does not know which problems were reported.
    ProblemsForgotten,
    /// `up` does not adopt the nodes that a copy of the journal lacks.
    SurvivorsNotAdopted,
    /// A driver does not know that it lacks code.
    MissingCodeIgnored,
    /// A failed setup is reported as a success.
    SetupIgnored,
    /// A new driver has lost the results of releases.
    ResultsForgotten,
    /// A new driver takes the secrets of an unfinished deploy as the current ones.
    SecretsPromoted,
    /// The file's `deploy.atomic` is not read.
    AtomicIgnored,
    /// A host denies that it reaches a gateway which the driver cannot.
    DialDenied,
    /// A gateway confirms a table, and keeps its old routes.
    RoutesKept,
    /// A gateway confirms the drain of a node that it still routes to.
    DrainFaked,
    /// A gateway ignores the answers to challenges.
    ChallengeDropped,
    /// A new driver loses the count of failed orders.
    OrdersForgotten,
    /// A standby takes over with a copy of the journal that lacks the last record.
    StandbyBehind,
    /// A new driver loses the list of releases.
    ReleasesForgotten,
    /// A new driver reads the oldest kept revision in place of every other.
    KeptMixedUp,
    /// A new driver does not know that the last firing was handled.
    FiringForgotten,
    /// A new driver starts a schedule from its own time.
    MissedFiringDropped,
    /// A new driver loses the run that an attempt belongs to.
    RunForgotten,
    /// A group without probes is read as if it had `observation = "0s"`.
    TrialSkipped,
    /// `canary` is not read.
    CanaryIgnored,
    /// The gateways count no errors.
    ErrorsUncounted,
    /// They count the errors of an outage only for new nodes.
    OutageMiscounted,
    /// The `Retry-After` of the authority does not reach the driver.
    DeferralDropped,
    /// Nor does its renewal information.
    AdviceDropped,
    /// A fixed port is read as `"auto"`.
    PortIgnored,
    /// A default surge is taken for one that the user asked for.
    FilesIgnored,
    /// A provider does not report the files of a node.
    FilesUnreported,
    /// A provider reports twice a lease's price, so that a node waits for money that is there.
    PriceOverstated,
    /// A destroyed lease is only hidden, so that its group grows beyond its count.
    LeaseLeaked,
    /// A machine confirms its deadline without storing it.
    DeadlineDropped,
    /// A machine that is to stop at its deadline destroys itself.
    DiskNotKept,
    /// A provider reports a machine as stopped without stopping it.
    StopFaked,
    /// A provider does not report that a machine is stopped.
    StopUnreported,
}

impl Defect {
    /// The invariant that it violates.
    pub const fn invariant(self) -> &'static str {
        match self {
            Self::CapacityDropped => "host-capacity",
            Self::LabelsMixedUp => "placed-by-rules",
            Self::OutageIsAbsence => "unreachable-is-not-gone",
            Self::MarksForgotten => "closed-host-unused",
            Self::DrainIsCordon => "drained-host-empty",
            Self::AccessIgnored => "single-writer",
            Self::PriceUnderstated => "hourly-limit",
            Self::SpendForgotten => "spend-capped",
            Self::TtlForgotten => "ttl-ends",
            Self::RestartsForgotten => "restarts-budgeted",
            Self::AttemptsForgotten => "attempts-counted",
            Self::MissingIsZero | Self::DelaySkipped => "count-follows-load",
            Self::TogetherIgnored => "starts-together",
            Self::FetchFaked => "outputs-kept",
            Self::WindowMisread => "disrupts-in-window",
            Self::VerdictIgnored => "image-verified",
            Self::VerdictCached => "update-verified-first",
            Self::StartFaked => "migration-keeps-capacity",
            Self::DestroyFaked => "migration-commits-last",
            Self::ProbeFaked => "only-ready-get-traffic",
            Self::TableDelayed => "unrouted-before-stop",
            Self::PermitEarly => "work-follows-journal",
            Self::PermitUnfenced => "work-is-fenced",
            Self::BackupHangs => "backups-end",
            Self::BackupStopIgnored => "backup-stops-writers",
            Self::CopyFaked => "moves-keep-data",
            Self::OrdersNotWithdrawn => "standing-orders-current",
            Self::ProblemsForgotten => "problems-reported-once",
            Self::SurvivorsNotAdopted => "recovery-keeps-nodes",
            Self::MissingCodeIgnored => "stop-needs-code",
            Self::SetupIgnored => "setup-before-commit",
            Self::ResultsForgotten => "results-final",
            Self::SecretsPromoted => "secrets-belong",
            Self::AtomicIgnored => "atomic-goes-back",
            Self::DialDenied => "gateway-keeps-node",
            Self::RoutesKept => "gateways-current",
            Self::DrainFaked => "drained-at-gateways",
            Self::ChallengeDropped => "challenge-answered",
            Self::OrdersForgotten => "orders-limited",
            Self::StandbyBehind => "failover-is-quiet",
            Self::FiringForgotten | Self::RunForgotten => "firing-runs-once",
            Self::ReleasesForgotten => "releases-recorded",
            Self::KeptMixedUp => "rollback-restores",
            Self::MissedFiringDropped => "firing-not-missed",
            Self::TrialSkipped => "first-node-survives",
            Self::ErrorsUncounted => "broken-release-stops",
            Self::OutageMiscounted => "good-release-stays",
            Self::DeferralDropped => "retry-after-obeyed",
            Self::AdviceDropped => "revoked-is-ordered",
            Self::CanaryIgnored => "canary-pauses",
            Self::PortIgnored => "port-once-per-host",
            Self::FilesIgnored => "no-surge-over-data",
            Self::FilesUnreported => "stays-with-files",
            Self::PriceOverstated => "converges",
            Self::LeaseLeaked => "within-count",
            Self::DeadlineDropped => "deadline-armed",
            Self::DiskNotKept => "machine-keeps-outputs",
            Self::StopFaked => "stuck-machine-stops",
            Self::StopUnreported => "settled-services-run",
        }
    }
}

/// Corrupts the recovered state as `defect` requires.
pub(crate) fn corrupt(defect: Option<Defect>, recovered: &mut Recovered) {
    if defect == Some(Defect::StandbyBehind) {
        recovered.records.pop();
    }
    if defect == Some(Defect::AttemptsForgotten) {
        recovered.records.iter_mut().for_each(|record| record.backoff.failures = 0);
    }
    for record in recovered.records.iter_mut().filter(|_| defect == Some(Defect::RunForgotten)) {
        record.round = 0;
    }
    if let Some(row) = &mut recovered.shape {
        let mut origin = row.shape.origin().clone();
        let (releases, oldest) = (&mut origin.releases, row.shape.origin().releases.kept.first());
        if defect == Some(Defect::ReleasesForgotten) {
            releases.list.clear();
        } else if defect == Some(Defect::ResultsForgotten) {
            for release in &mut releases.list {
                Arc::make_mut(release).result = None;
            }
            releases.abandoned.clear();
        } else if defect == Some(Defect::SecretsPromoted) {
            releases.values.current = releases.values.staged.clone().unwrap_or_default();
        } else if let Some(oldest) = oldest.filter(|_| defect == Some(Defect::KeptMixedUp)) {
            releases
                .kept
                .iter_mut()
                .for_each(|it| Arc::make_mut(it).spec = Arc::clone(&oldest.spec));
        }
        row.shape = Arc::new(row.shape.with_origin(origin));
        if defect == Some(Defect::ProblemsForgotten) {
            Arc::make_mut(&mut row.shape).reported.clear();
        }
    }
    let job = Scheduled::Job(CRON.parse().expect("a valid group name"));
    if let Some(row) = &mut recovered.shape
        && let Some(mut firings) = row.shape.firings(&job).cloned()
    {
        if defect == Some(Defect::FiringForgotten) {
            firings.next = firings.runs.last().and_then(|run| run.due).or(firings.next);
        } else if defect == Some(Defect::MissedFiringDropped) {
            firings.cron = None;
        }
        row.shape = Arc::new(ClusterShape::clone(&row.shape).with_firings(&job, Some(firings)));
    }
    if let Some(row) = recovered.shape.as_mut().filter(|_| defect == Some(Defect::MarksForgotten)) {
        let own = OWN.parse().expect("a valid provider name");
        for (host, _) in HOSTS {
            let open = row.shape.with_site_mark(&own, host, None);
            row.shape = Arc::new(open.at_generation(row.shape.generation));
        }
    }
}

/// Round-trips a ledger through JSON, as a real journal does, without the field that `defect` loses.
pub(crate) fn recovered_ledger(defect: Option<Defect>, ledger: &Ledger) -> Ledger {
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
