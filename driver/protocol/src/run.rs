//! A snapshot of a run in serializable form.

use std::fmt;

use reconciler_core::{
    desired::Gates,
    effect::{ActionKind, ExitStatus},
    hold::HoldCode,
    id::{Fence, Generation, GroupId, LogicalNodeId, PassNumber, ProviderName, RunName, Uuid},
    observed::StageName,
    reconcile::WaitCode,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

use super::{drift::DriftView, legacy::ROLLBACK_ADVICE};

/// The version of the JSON format. Adding fields does not change it.
pub const VIEW_SCHEMA: u32 = 1;

/// The overall state of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunState {
    /// Every desired node is ready, and there are no others.
    Converged,
    /// Work is in progress.
    Converging,
    /// The run cannot converge until an operator acts. The cause is a hold, a paused or rolled-back
    /// update, a dependency that cannot be met, or an orphan.
    Held,
    /// No driver is running. The view comes from the journal.
    Unattended,
}

/// The driver that supervises a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DriverView {
    /// The process ID.
    pub pid: u32,
    /// When it started supervising the run.
    pub since: Timestamp,
    /// The driver's fence.
    pub fence: Fence,
    /// The Levelhead version.
    pub version: String,
}

/// The config file, compared with the live shape.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FileView {
    /// The path of the file.
    pub path: String,
    /// The error in its current content, if any.
    pub problem: Option<String>,
    /// The kind of that problem.
    pub problem_kind: Option<FileProblemKind>,
    /// Groups whose count differs, as (group, file count, live count).
    pub differs: Vec<(GroupId, u32, u32)>,
    /// Groups whose number of stopped nodes differs, as (group, file number, live number).
    pub off_differs: Vec<(GroupId, u32, u32)>,
    /// Groups whose revision differs, such as after a rollback, as (group, short file revision,
    /// short live revision).
    pub revised: Vec<(GroupId, String, String)>,
}

/// The reason that the content of the config file is not in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileProblemKind {
    /// It changes providers or `[agent]`, which needs an `up`.
    ProvidersChanged,
    /// It waits for a maintenance window.
    Deferred,
    /// It is invalid, was refused, or waits for something else.
    #[serde(other)]
    Other,
}

/// The state of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupView {
    /// The group's name.
    pub group: GroupId,
    /// The role of its nodes.
    pub role: String,
    /// The provider of its nodes.
    pub provider: ProviderName,
    /// The desired number of nodes.
    pub want: u32,
    /// The number of ready nodes, excluding stopped ones.
    pub ready: u32,
    /// The number of slots on hold.
    pub held: u32,
    /// The number of nodes being deleted.
    pub deleting: u32,
    /// The number of slots that failed and have not recovered yet.
    pub failing: u32,
    /// The number of orphans that count towards the group's size.
    pub orphans: u32,
    /// The number of stopped slots.
    #[serde(default)]
    pub off: u32,
    /// For a job, the number of completed nodes.
    #[serde(default)]
    pub completed: Option<u32>,
    /// The groups that it depends on, each with the required condition.
    #[serde(default)]
    pub after: Gates,
    /// The unmet dependencies that its nodes are waiting for.
    #[serde(default)]
    pub waits_for: Vec<String>,
    /// The short digest of its revision.
    pub revision: String,
    /// The workload's command, as declared.
    pub command: Vec<String>,
    /// The number of slots in each stage, in lifecycle order. Empty stages are left out.
    pub stages: Vec<(StageName, u32)>,
    /// The update in progress, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update: Option<UpdateView>,
}

impl RunView {
    /// False if the run is down, or all of it is stopped. Unlike `want`, this counts scheduled jobs.
    pub fn has_work(&self) -> bool {
        self.want > 0 || self.autoscales || self.groups.iter().any(|group| group.want > group.off)
    }

    /// True for a job that has not completed although nothing is outstanding, as only a scheduled
    /// one can.
    pub fn awaits_schedule(&self, job: &GroupView) -> bool {
        let is_about_job = |one: &OutstandingView| {
            let is_named = one.subject == job.group.as_str();
            !one.is_rollback() && (is_named || one.group().as_ref() == Some(&job.group))
        };
        job.completed.is_some_and(|completed| completed < job.want.saturating_sub(job.off))
            && !self.outstanding.iter().any(is_about_job)
    }
}

/// An update in progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateView {
    /// The short digest of the target revision.
    pub target: String,
    /// The short digest of the previous revision, if any. It is the rollback target.
    pub prior: Option<String>,
    /// True if this is the rollback of a failed update.
    pub reverts: bool,
    /// True if the update is paused.
    pub paused: bool,
    /// The number of ready nodes at the target revision.
    pub ready: u32,
    /// The time at which the update fails unless another node becomes ready.
    pub deadline: Option<Timestamp>,
}

/// A slot's second attempt during an update: the new candidate, or the old node being deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SurgeView {
    /// The attempt number within the slot.
    pub attempt: u64,
    /// The attempt's stage.
    pub stage: StageName,
    /// True if it was replaced and is being deleted. Otherwise it is a candidate.
    pub deleting: bool,
    /// A one-line explanation of its state.
    pub reason: String,
    /// The last error, redacted.
    pub last_error: Option<String>,
    /// The provider's ID for the lease.
    pub lease: Option<String>,
}

/// The state of a slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent JSON field")]
pub struct NodeView {
    /// The slot's name.
    pub slot: LogicalNodeId,
    /// The stage of its current attempt.
    pub stage: StageName,
    /// The furthest stage that this attempt has reached.
    pub reached: StageName,
    /// True if the node is ready.
    pub ready: bool,
    /// True if the node is being deleted.
    pub deleting: bool,
    /// True if the node is stopped.
    pub off: bool,
    /// True if the node belongs to a job and its workload succeeded.
    pub completed: bool,
    /// The code of its hold, if any.
    pub hold: Option<HoldCode>,
    /// The attempt number within the slot.
    pub attempt: u64,
    /// When it entered the stage.
    pub since: Timestamp,
    /// When its running workload was started, at the latest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running_since: Option<Timestamp>,
    /// The effect in flight, if any.
    pub pending: Option<ActionKind>,
    /// The number of consecutive failures.
    pub failures: u32,
    /// When its next timer is due, if it has one.
    pub due: Option<Timestamp>,
    /// A one-line explanation of its state, for display. With a location, it starts with
    /// `on LOCATION: `.
    pub reason: String,
    /// The thing outside itself that the node, or else its replacement, waits for.
    pub wait: Option<WaitCode>,
    /// The hold of the node or its group that it waits on. A crash loop does not block the node
    /// while a retry runs.
    pub blocked_by: Option<HoldCode>,
    /// True if no driver is running, so nothing is retried.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unsupervised: bool,
    /// The location of a placed node, as `PROVIDER` or `PROVIDER/HOST`.
    pub location: Option<String>,
    /// The last error, redacted.
    pub last_error: Option<String>,
    /// The exit of its workload, if that is the last error. It stays until a retry is ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exit: Option<ExitStatus>,
    /// The workload's process ID on the node's machine, if the provider reports one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pid: Option<u32>,
    /// The node's address, as `host:port` with named ports.
    pub endpoint: Option<String>,
    /// The addresses on which a container's host listens for it, if they reach beyond that host and
    /// are not those of `endpoint`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub published: Option<String>,
    /// The provider's ID for the lease.
    pub lease: Option<String>,
    /// The slot's other attempt during an update.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub second: Option<SurgeView>,
    /// Recent history, with one letter per pass, oldest first. See [`RunView::ribbon_len`].
    pub ribbon: String,
}

impl NodeView {
    /// The start of the reason of a node at `location`.
    pub fn reason_prefix(location: Option<&str>) -> String {
        location.map_or_else(String::new, |location| format!("on {location}: "))
    }

    /// The node's addresses for display. A port that is open on every address must not look like a
    /// local one.
    pub fn addresses(&self) -> Option<String> {
        let endpoint = self.endpoint.as_ref()?;
        Some(match (&self.published, &self.location) {
            (None, _) => endpoint.clone(),
            (Some(published), None) => published.clone(),
            // The endpoint of a placed node may be a tunnel, and the only way to it from here.
            (Some(published), Some(_)) => format!("{endpoint} (published as {published})"),
        })
    }

    /// The reason without the location, for a display that shows that apart.
    pub fn bare_reason(&self) -> &str {
        // tidy: reads only the prefix that `location` gives
        let prefix = Self::reason_prefix(self.location.as_deref());
        self.reason.strip_prefix(&prefix).unwrap_or(&self.reason)
    }

    /// True if the node waits for an unreachable host.
    pub fn is_unreachable(&self) -> bool {
        self.wait == Some(WaitCode::Host)
    }
}

/// A hold on a slot or group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldView {
    /// The slot or group.
    pub subject: String,
    /// The code that identifies the cause.
    pub code: HoldCode,
    /// A description of the cause.
    pub text: String,
    /// When the hold began.
    pub since: Timestamp,
    /// The command that releases it.
    pub way_out: String,
}

impl HoldView {
    /// The group of a subject that is a slot, or else the subject.
    #[doc(hidden)]
    pub fn group(&self) -> Option<GroupId> {
        group_of(&self.subject)
    }
}

fn group_of(subject: &str) -> Option<GroupId> {
    let slot = subject.parse::<LogicalNodeId>().ok();
    slot.map(|slot| slot.group).or_else(|| subject.parse().ok())
}

/// The kind of event that an outstanding item is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WaitsForView {
    /// It will resolve without help.
    Itself,
    /// It is waiting for other nodes.
    Others,
    /// It is waiting for an operator.
    Person,
}

/// The kind of an outstanding item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OutstandingKind {
    /// Slots have steps left, wait or are held.
    Nodes,
    /// Slots are outdated, and their update is paused.
    UpdatePaused,
    /// The group is held.
    GroupHeld,
    /// The group has leases that no record accounts for.
    Orphans,
    /// The group's provider cannot be listed.
    Unobserved,
    /// A volume, network or service is not steady.
    Resource,
    /// The group was rolled back after a failed update.
    RolledBack,
    /// The group has no nodes, because it reached its `ttl` or the run's `max_total`.
    Expired,
    /// Another kind, or one that the driver does not state.
    #[serde(other)]
    Other,
}

/// A reason why the run has not converged. It applies to a group, or to some of its slots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OutstandingView {
    /// The first affected slot, or the group.
    pub subject: String,
    /// The number of affected slots or orphans.
    pub count: u32,
    /// The kind of item.
    pub kind: OutstandingKind,
    /// The thing outside themselves that the slots wait for.
    pub wait: Option<WaitCode>,
    /// The reason, on one line, for display.
    pub why: String,
    /// The kind of event that resolves it.
    pub waits_for: WaitsForView,
    /// The command that resolves it, if there is one.
    pub way_out: Option<String>,
    /// For a group that was rolled back, the releases involved. Drivers up to 0.1.4 send none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub releases: Option<RollbackReleases>,
}

/// The two releases of an automatic rollback.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollbackReleases {
    pub failed: u64,
    /// The release that the group went back to. A group that the failed release added has none.
    pub restored: Option<u64>,
    /// True if another long-running group has other code than in that release.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partial: bool,
}

impl OutstandingView {
    /// An item about a whole group or run that only an operator can resolve.
    pub const fn for_operator(subject: String, kind: OutstandingKind, why: String) -> Self {
        let waits_for = WaitsForView::Person;
        Self { subject, count: 1, kind, wait: None, why, waits_for, way_out: None, releases: None }
    }

    /// Returns true if the group was rolled back after a failed update.
    pub fn is_rollback(&self) -> bool {
        self.kind == OutstandingKind::RolledBack
    }

    /// Returns true if the group has no nodes because it reached its `ttl` or the run's `max_total`.
    pub fn is_expiry(&self) -> bool {
        self.kind == OutstandingKind::Expired
    }

    /// True if a node counts as ready, but this driver has yet to see it, or to see it pass a probe.
    #[doc(hidden)]
    pub fn is_recheck(&self) -> bool {
        matches!(self.kind, OutstandingKind::Other | OutstandingKind::Unobserved)
            && self.waits_for == WaitsForView::Itself
    }

    /// The group of a subject that is a slot, or else the subject.
    pub fn group(&self) -> Option<GroupId> {
        group_of(&self.subject)
    }

    /// Returns the label to print before [`line`](Self::line).
    pub fn heading(&self) -> &'static str {
        if self.kind == OutstandingKind::Orphans { "orphaned" } else { "outstanding" }
    }

    /// Formats the item on one line. The caller gives the advice, once for all items.
    pub fn line(&self) -> String {
        let Self { subject, count, why, .. } = self;
        // tidy: reads the sentence that is sent for the clients of release 0.1.1
        let why = why.strip_suffix(ROLLBACK_ADVICE).unwrap_or(why);
        match count.saturating_sub(1) {
            0 => format!("{subject}: {why}"),
            _ if self.kind == OutstandingKind::Orphans => {
                format!("{subject}: {why} ({count} in all)")
            }
            more => format!("{subject} and {more} more: {why}"),
        }
    }
}

/// A pass that did some work.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PassView {
    /// The pass number.
    pub pass: PassNumber,
    /// When it ran.
    pub at: Timestamp,
    /// The event that triggered it.
    pub trigger: String,
    /// The number of observations applied.
    pub facts: u32,
    /// The number of transitions made.
    pub transitions: u32,
    /// The number of effects sent.
    pub effects: u32,
    /// The number of observations that were failures.
    pub failures: u32,
    /// Its duration in microseconds.
    pub micros: u64,
}

/// An event in the run's history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventView {
    /// The event's sequence number in the journal.
    pub seq: u64,
    /// When it last happened.
    pub at: Timestamp,
    /// The pass in which it happened.
    pub pass: PassNumber,
    /// The slot or group, or empty for the whole run.
    pub subject: String,
    /// A stable category, such as `stage`, `effect`, `failure`, `hold` or `shape`.
    pub kind: String,
    /// The message.
    pub text: String,
    /// The number of times that it happened.
    pub count: u64,
}

/// Describes a change of stage for people, as events and the driver's log show it.
///
/// A node that moves along its track gets the stage's word alone. Any other move is explained.
pub fn stage_text(from: Option<StageName>, to: StageName) -> String {
    use StageName as S;

    let remark = match (from, to) {
        (Some(S::Destroyed), S::New) => " (next attempt)",
        (Some(S::LeaseRequested), S::New) => " (no lease was created)",
        (Some(_), S::New) => " (cleaned up)",
        (Some(from), S::LeaseCreated | S::EndpointKnown) if from > to => " (stopped)",
        (Some(from), S::Dormant) if from != S::HandedOff => " (finished)",
        _ => "",
    };
    format!("{}{remark}", to.word())
}

/// A provider resource that belongs to the run but has no record in the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrphanView {
    /// The provider that has the resource.
    pub provider: ProviderName,
    /// The slot that the resource is labelled with.
    pub slot: LogicalNodeId,
    /// The provider's ID for the lease.
    pub lease: String,
    /// Where to find the resource at its provider, if the lease ID is not enough.
    #[serde(default)]
    pub place: Option<String>,
    /// True if nothing in it is running. It then no longer counts towards the group's size.
    #[serde(default)]
    pub ended: bool,
}

/// The state of a provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ProviderView {
    /// The provider's name.
    pub name: ProviderName,
    /// The time of the last complete listing.
    pub listed_at: Option<Timestamp>,
    /// The error of the last listing, if it failed.
    pub trouble: Option<String>,
    /// The time until which calls to it are paused.
    pub paused_until: Option<Timestamp>,
    /// Its hosts that cannot be reached. `trouble` then has one line for each.
    pub unreachable_hosts: Vec<UnreachableHost>,
}

/// A host that cannot be reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnreachableHost {
    /// The host's name at its provider.
    pub host: String,
    /// The start of the outage.
    pub since: Timestamp,
    /// The last error, on one line.
    pub why: String,
}

impl UnreachableHost {
    /// Names the host and the start of its outage.
    pub fn headline(&self) -> String {
        format!("host {} is unreachable since {}", self.host, utc_second(self.since))
    }
}

impl fmt::Display for UnreachableHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.headline(), self.why)
    }
}

/// Displays a time to the second, as in `2026-01-02T03:04:05Z`.
pub fn utc_second(at: Timestamp) -> impl fmt::Display {
    let seconds = i64::try_from(at.as_millis() / 1000).unwrap_or(i64::MAX);
    jiff::Timestamp::from_second(seconds).unwrap_or(jiff::Timestamp::MAX)
}

/// A snapshot of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunView {
    /// The version of this JSON format.
    pub schema: u32,
    /// The run's name.
    pub run: RunName,
    /// The run's UUID.
    pub uuid: Uuid,
    /// The driver, if one is running.
    pub driver: Option<DriverView>,
    /// The generation of the live shape.
    pub generation: Generation,
    /// The generation of the last change, if only one-off commands and `autoscale` made those after it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requested: Option<Generation>,
    /// True if the count of a group follows its load, so that the run is up even without nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub autoscales: bool,
    /// The source of the last change to the shape: `file`, `console`, `cli` or `driver`.
    #[serde(default)]
    pub changed_by: Option<String>,
    /// The user who made that change, or the driver's reason for it.
    #[serde(default)]
    pub changed_who: Option<String>,
    /// The last pass that did some work.
    pub pass: PassNumber,
    /// When this snapshot was taken.
    pub at: Timestamp,
    /// The overall state.
    pub state: RunState,
    /// The number of desired nodes, excluding stopped ones.
    pub want: u32,
    /// The number of those that are ready.
    pub ready: u32,
    /// When the next timer is due.
    pub due: Option<Timestamp>,
    /// The length of each node's `ribbon`.
    pub ribbon_len: u32,
    /// The config file, if the driver watches one.
    pub file: Option<FileView>,
    /// The groups in order.
    pub groups: Vec<GroupView>,
    /// Every slot, in order.
    pub nodes: Vec<NodeView>,
    /// Open holds.
    pub holds: Vec<HoldView>,
    /// The reasons why the run has not converged. Empty once it has.
    #[serde(default)]
    pub outstanding: Vec<OutstandingView>,
    /// Recent passes that did some work, newest first.
    pub passes: Vec<PassView>,
    /// Recent events, newest first.
    pub events: Vec<EventView>,
    /// Provider resources that belong to the run but have no record.
    pub orphans: Vec<OrphanView>,
    /// The providers.
    pub providers: Vec<ProviderView>,
    /// The differences between the desired and the observed state, in a stable order.
    #[serde(default)]
    pub drift: Vec<DriftView>,
}
