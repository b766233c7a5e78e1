//! The limits and defaults of the core, each with its reason.

use crate::time::Millis;

/// Longest run, group or provider name: the length of a DNS label, so that every provider can carry
/// it.
pub const NAME_LEN_MAX: usize = 63;
/// Most nodes in one group. A larger count is probably a typo.
pub const GROUP_COUNT_MAX: u32 = 100_000;
/// Most nodes in one run: the size at which passes and the console were measured.
pub const NODES_MAX: u64 = 1_000_000;
/// Most groups in one run: the console lists them all.
pub const GROUPS_MAX: usize = 1_000;
/// Most guardrails in one run: people have to read them.
pub const GUARDRAILS_MAX: usize = 100;
/// Longest reason of a guardrail, which is shown in full with a plan.
pub const GUARDRAIL_REASON_LEN_MAX: usize = 200;
/// Most bytes of free text in a record, event or hold: about one screen. Longer text is truncated.
pub const TEXT_LEN_MAX: usize = 1_024;
/// Longest controller id: enough for a process id and a host name.
pub const CONTROLLER_LEN_MAX: usize = 80;
/// The default and maximum duration of a controller's lease on an operation.
pub const LEASE_LENGTH_MAX: Millis = Millis::from_secs(900);
/// How long an admission is valid: much longer than an intent is queued, and shorter than a lease.
pub const ADMISSION_LENGTH: Millis = Millis::from_secs(300);
/// Longest path in a secret reference: the operating system's limit.
pub const PATH_LEN_MAX: usize = 4_096;
/// Most metadata entries that a provider may store with a lease or session.
pub const HANDLE_FACTS_MAX: usize = 32;
/// The highest `parallelism` that a file may give a provider or the whole run.
pub const PROVIDER_PARALLELISM_MAX: u32 = 1_024;
/// An earlier limit on the effects in flight at once. [`PROVIDER_PARALLELISM_MAX`] has replaced it.
pub const PARALLELISM_MAX: u32 = 32;
/// The default number of effects in flight at once.
pub const PARALLELISM_DEFAULT: u32 = 16;
/// Consecutive failures without reaching `Dormant` before a crash-loop hold.
pub const RESTART_ATTEMPTS_DEFAULT: u32 = 5;
/// First delay of the backoff.
pub const BACKOFF_INITIAL: Millis = Millis::from_secs(1);
/// Longest delay of the backoff.
pub const BACKOFF_CAP: Millis = Millis::from_secs(60);
/// The most that jitter may shorten a delay, in percent. It is derived from the attempt, not
/// random.
pub const BACKOFF_JITTER_PERCENT: u32 = 20;
/// The default time that a workload must run before it counts as joined.
pub const SETTLE_DEFAULT: Millis = Millis::new(250);
/// The default time that a node must be ready before its failure count is reset.
pub const STABLE_DEFAULT: Millis = Millis::from_secs(10);
/// Time between two lookups of an endpoint that is not known yet.
pub const ENDPOINT_PROBE: Millis = Millis::from_secs(2);
/// How long one effect may take before its outcome counts as unknown.
pub const EFFECT_TIMEOUT: Millis = Millis::from_secs(120);
/// How long a lease may stay without an endpoint before the attempt counts as failed.
pub const ENDPOINT_TIMEOUT: Millis = Millis::from_secs(300);
/// How long a bootstrap may take before the attempt counts as failed.
pub const BOOTSTRAP_TIMEOUT: Millis = Millis::from_secs(300);
/// The default time between the stop signal and SIGKILL.
pub const STOP_GRACE_DEFAULT: Millis = Millis::from_secs(10);
/// The same for a node with a volume or slot data.
#[doc(hidden)]
pub const STOP_GRACE_WITH_DATA: Millis = Millis::from_secs(60);
/// Longest rate-limit delay that is honoured. A longer one is shortened to this.
pub const PAUSE_MAX: Millis = Millis::from_secs(3_600);
/// How far apart two complete listings must be to prove together that a lease is gone.
pub const ABSENCE_GRACE: Millis = Millis::from_secs(60);
/// The percentage of a group that may go missing at once without proof. One node always may.
pub const LOST_PERCENT_MAX: u32 = 20;
/// The percentage of a group that may appear broken without proof within [`MASS_WINDOW`] before the
/// group is held instead of repaired. It is never fewer nodes than may go missing at once.
pub const MASS_PERCENT_MAX: u32 = 40;
/// How many earlier attempts of a slot are recognised if their lease reappears.
///
/// Each costs a digest. An older lease is left to an operator.
pub const FORMER_ATTEMPTS: usize = 32;
/// How long an unproven failure counts towards [`MASS_PERCENT_MAX`]. It spans several listings, so
/// that slow erosion is noticed too.
pub const MASS_WINDOW: Millis = Millis::from_secs(600);
/// Passes per slot after which a dry run is considered not to converge.
pub const PROJECTION_ROUNDS_PER_SLOT: u64 = 16;
/// Tries of one effect on one attempt before the attempt counts as failed.
pub const EFFECT_TRIES_MAX: u32 = 3;
/// Most steps of another group that a plan step lists as predecessors. Without a limit, plans would
/// grow quadratically.
pub const GATE_EDGES_MAX: usize = 16;
/// How long an update may go without one more node of the new revision being ready.
pub const PROGRESS_DEADLINE: Millis = Millis::from_secs(300);
/// How many consecutive drivers may reset the deadline of an update that makes no progress.
///
/// This is enough for a node to be created, started and promoted by one driver each, but a driver
/// that keeps crashing cannot keep a bad update alive.
pub const UPDATE_TAKEOVERS_MAX: u32 = 3;
/// The default timeout of a hook.
pub const HOOK_TIMEOUT: Millis = Millis::from_secs(30);
/// Longest timeout of a hook. Its node takes no other step while it runs.
pub const HOOK_TIMEOUT_MAX: Millis = Millis::from_secs(3_600);
/// Extra time for a provider to kill a timed-out hook and report, before its outcome counts as
/// unknown.
pub const HOOK_REPORT: Millis = Millis::from_secs(15);
/// The maximum age of the inspection on which a candidate is promoted.
pub const FRESH_LOOK: Millis = Millis::from_secs(30);

/// The default interval of a probe.
pub const PROBE_INTERVAL: Millis = Millis::from_secs(10);
/// The default timeout of a probe.
pub const PROBE_TIMEOUT: Millis = Millis::from_secs(3);
/// Longest timeout of a probe. A node that takes longer to respond is not healthy.
pub const PROBE_TIMEOUT_MAX: Millis = Millis::from_secs(30);
/// Shortest interval of a probe. More frequent checks would be a significant load.
pub const PROBE_INTERVAL_MIN: Millis = Millis::new(100);
/// Longest initial delay and interval of a probe: one day.
pub const PROBE_PERIOD_MAX: Millis = Millis::from_secs(86_400);
/// The default number of consecutive successes that make a probe pass.
pub const PROBE_SUCCESSES: u32 = 1;
/// The default number of consecutive failures that make a probe fail.
pub const PROBE_FAILURES: u32 = 3;
/// Highest success or failure threshold of a probe.
pub const PROBE_THRESHOLD_MAX: u32 = 100;
/// Most arguments of a probe's command.
pub const PROBE_ARGS_MAX: usize = 128;
/// Most bytes of a probe's command.
pub const PROBE_ARGS_LEN_MAX: usize = 16 * 1_024;
/// Longest path of a probe's request.
pub const PROBE_PATH_LEN_MAX: usize = 2_048;
/// The default number of liveness restarts of one slot within the window.
pub const LIVENESS_RESTARTS: u32 = 3;
/// Highest liveness budget. A slot stores the time of each restart.
pub const LIVENESS_RESTARTS_MAX: u32 = 100;
/// The default window of the liveness budget.
pub const LIVENESS_WINDOW: Millis = Millis::from_secs(300);

/// Most distinct reasons that are reported for the unconverged slots of one group.
pub const OUTSTANDING_MAX: usize = 16;

/// How long a connection to a service waits for a node that is starting. It covers a restart of
/// the only node with the default drain and stop grace.
pub const SERVICE_WAIT: Millis = Millis::from_secs(30);

/// The same while every node is failing. It covers the first retries.
pub const SERVICE_WAIT_FAILING: Millis = Millis::from_secs(5);
