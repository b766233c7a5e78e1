//! A script: a [`Scenario`], and everything that its released types have no room for.
//!
//! The text is that of the scenario, followed by a line for the setup, the defect, each action
//! and each expectation.

use reconciler_core::{
    hazard::{Allowed, Hazard},
    id::LogicalNodeId,
};
use serde::{Deserialize, Serialize};

use super::model::{Input, Scenario, ScenarioError, line};
use crate::bugs::defects::Defect;

/// The whole input of one simulation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Script {
    pub scenario: Scenario,
    /// With a setup, the run is declared in a config file, which the real parser reads. Its groups
    /// then run on the providers `strict`, `own` and `rented`.
    pub setup: Option<Setup>,
    pub defect: Option<Defect>,
    /// The actions with their times in milliseconds, in time order.
    pub actions: Vec<(u64, Action)>,
    /// Texts that the trace has in this order, if the script still reaches the situation it is for.
    pub expected: Vec<String>,
}

/// The rules and limits of a run. Invariants read them here, and never from the driver's shape.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "each turns on an independent feature")]
pub struct Setup {
    /// True if no group sets `stable`, `max_surge` or `attempts`, so that the defaults decide.
    pub minimal: bool,
    /// A group behind a service that has no domains.
    pub served: Option<String>,
    /// True if every service reads a secret. Nothing may make its nodes fail.
    pub has_secret: bool,
    /// A job that needs the only GPU of its provider.
    pub gpu_job: Option<String>,
    /// Declares the provider `own`, whose hosts each have room for this many nodes.
    pub host_nodes: Option<u32>,
    /// In seconds.
    pub replace_after: Option<u64>,
    /// True if the driver is on a server, and so gives standing orders to the hosts.
    pub standing_orders: bool,
    /// The groups that overflow from `own` to `rented`.
    pub overflow: Vec<String>,
    /// The groups that require the zone `east`.
    pub east: Vec<String>,
    /// The groups whose nodes all have the same fixed port.
    pub fixed_port: Vec<String>,
    /// The group that writes to a single-writer volume.
    pub writer: Option<String>,
    /// A service with `autoscale`, and its `max`. Its `min` is 0, and a node carries a load of 1.
    pub autoscale: Option<(String, u32)>,
    /// The provider and the count of the job `train`, which starts together and has outputs.
    pub training: Option<(String, u32)>,
    /// True if it sets neither `outputs` nor `attempts`. Its provider must be `rented`.
    pub minimal_job: bool,
    /// Its `at_once`, which it has in place of `together`.
    pub at_once: Option<u32>,
    /// True if it has a `matrix` in place of its count.
    pub matrix: bool,
    /// Its `release_after`, in seconds.
    pub release_after: Option<u64>,
    /// Its `idle_limit`, in seconds.
    pub idle_limit: Option<u64>,
    /// In dollars. A rented lease costs 36 dollars an hour, or one dollar in 100 seconds.
    pub max_per_hour: Option<u64>,
    pub max_total: Option<u64>,
    /// A group, and its `ttl` in seconds.
    pub ttl: Option<(String, u64)>,
    /// The attempts, and the window in seconds.
    pub restart_budget: Option<(u32, u64)>,
    /// The start and the length of a maintenance window, in minutes. The scenario begins 40 seconds
    /// into minute 0.
    pub window: Option<(u64, u64)>,
    /// True if images must pass a supply check.
    pub supply: bool,
    /// A group on `own` that gateways serve under a domain, with a certificate.
    pub site: Option<String>,
    /// A group at `/static` of the site. Its name must sort after that of the site.
    pub assets: Option<String>,
    /// Gives the site a login. Other machines can reach the nodes of this revision without it.
    pub exposed: Option<u32>,
    /// The length of the last request that each node of the site gets, in seconds.
    pub slow_request: Option<u64>,
    /// The requests to the site.
    pub visitors: Option<Visitors>,
    /// True if the volume of `writer` is backed up in the scenario's first minutes.
    pub backups: bool,
    /// True if those backups stop the writer.
    pub backups_stop: bool,
    /// True if the writer changes its volume during every copy that leaves it running.
    pub busy_writer: bool,
    /// A host on which no workload can start.
    pub unfit_host: Option<String>,
    /// A group with `boot.setup`. That of its revision 2 fails.
    pub shipped: Option<String>,
    /// The nodes of `shipped` have a database at this revision.
    pub database: Option<u32>,
    /// Sets `deploy.atomic = false`.
    pub atomic_off: bool,
    /// A revision, or a value of the run's variable, with which a workload exits at once. With this,
    /// nothing else may make a node fail.
    pub crashing: Option<u32>,
    /// The provider that serves domains itself, and that restarts and probes its workloads.
    pub cluster: Option<String>,
    /// Gives the groups on that cluster a setting with which they stay bare Pods.
    pub bare_pods: bool,
    /// A group that calls the service of the site.
    pub caller: Option<String>,
    /// The seed of further keys, groups and routes, which differ for each revision of the site `web`.
    pub edits: Option<u64>,
    /// Each content of the file comes with other secrets, as if from a checkout.
    pub secrets: bool,
    /// Adds the scheduled job `cron` on `strict`.
    pub schedule: Option<Schedule>,
    /// A service, and the number of new nodes after which its updates pause.
    pub canary: Option<(String, u32)>,
    /// The `observation` of every group, in seconds.
    pub observation: Option<u64>,
    /// A group that surges only by default, as behind a service. Its odd slots have files.
    pub keeps_files: Option<String>,
    /// Makes each lease of `rented` a machine that ends itself at its deadline, and stops after this
    /// many seconds without a workload and a driver.
    pub stop_after: Option<u64>,
    /// True if those machines can only be destroyed.
    pub cannot_stop: bool,
}

/// Steady traffic, of which one request in a hundred fails.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
pub struct Visitors {
    /// The requests a second at each gateway.
    pub per_second: u64,
    /// The revision that fails all of them.
    pub broken: Option<u32>,
    /// They reach new nodes only after an update, and the group has `judge_for`.
    pub late: bool,
    /// Picks the requests that fail.
    pub seed: u64,
}

impl Setup {
    pub(crate) fn has_files(&self, slot: &LogicalNodeId) -> bool {
        self.keeps_files.as_deref() == Some(slot.group.as_str()) && slot.index % 2 == 1
    }
}

/// The schedule of the job `cron`. It ends after the scenario's first minutes, so that the run can
/// come to rest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
pub struct Schedule {
    /// The seconds between two firings. It must divide 60.
    pub every: u64,
    /// True for `overlap = "replace"`.
    pub replaces: bool,
    /// In seconds.
    pub time_limit: Option<u64>,
    /// True if it waits for the first group to complete, as for a migration.
    pub waits: bool,
    /// True if it runs on the provider `own`.
    #[serde(default)]
    pub on_hosts: bool,
}

/// An operator action or a fault that needs a [`Setup`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// A host becomes unreachable. Its nodes keep running.
    HostDown(String),
    HostUp(String),
    /// A slot loses its leases, and the one that it has removed last returns.
    PowerLoss(String),
    /// The cluster replaces the workload of a slot, on the same lease.
    Evict(String),
    /// Whether the file has a readiness probe that cannot pass. A running driver does not notice that.
    WrongProbe(bool),
    /// No driver reaches the gateway of a host for this many milliseconds.
    GatewayCutOff(String, u64),
    /// The gateway of a host loses its table.
    GatewayLost(String),
    /// Orders of certificates fail for this many milliseconds.
    AuthorityRefuses(u64),
    /// It refuses them for this long, and says so with `Retry-After`.
    AuthorityDefers(u64),
    /// It revokes the certificate, and says so in its renewal information.
    AuthorityRevokes,
    /// Every node of the site fails half of its requests for this many milliseconds.
    Outage(u64),
    /// A host gets a copy of the journal.
    CopyJournal,
    /// The driver's server is lost, and `up` recovers from the last copy.
    LoseServer,
    /// Whether drivers lack the code of all groups from now on.
    CodeMissing(bool),
    /// Somebody deletes the claim of the volume, which then lasts only while its writer runs.
    DeleteClaim,
    /// Whether the GPUs of the job `train` are idle from now on. With `None`, they work and give no readings.
    GpusIdle(Option<bool>),
    /// The images of a revision fail their supply check.
    Revoke(u32),
    Approve(u32),
    /// The driver gets a reading of the group with `autoscale`, or fails to.
    Load(Option<u32>),
    /// All calls of one kind to rented machines fail for this many milliseconds.
    MachinesFail(MachineCall, u64),
    /// A group gets this revision in the file, or is left out. A running driver does not notice that.
    Edit(String, Option<u32>),
    /// The writer gets these hazards in the file: `empty-data` renames its volume, and
    /// `unknown-placeholder` misspells one. A running driver does not notice that.
    Flaws(Vec<Hazard>),
    /// Each later `up` has this `--allow`.
    Allow(Allowed),
    /// The secret of the services gets another value.
    RotateSecret,
    /// Whether another program fills the GPU from now on.
    GpuTaken(bool),
    /// An operator gives a command.
    Command(Command),
}

/// A call to a rented machine that is no step of its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MachineCall {
    Start,
    Stop,
    Limit,
    Transfer,
}

/// A request about the writer's volume, with `--stop`, or about the data of a slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DataCommand {
    BackUpNow,
    Snapshot,
    Restore,
    /// Cancels the oldest open task.
    Cancel,
    DeleteSlotData(String),
}

/// A command of an operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Command {
    /// One that a scenario has too.
    Plain(Input),
    /// The same with `--override-maintenance`.
    Override(Input),
    /// Applies the config file.
    Up,
    /// Begins a one-off command in a group. It runs until [`Self::Interrupt`] or its driver's end.
    OneOff(String),
    Interrupt,
    Cordon(String),
    Drain(String),
    Uncordon(String),
    Forget(String),
    /// Continues the lost volume on this host, as after a restore.
    RestoreOn(String),
    /// Moves a group to a provider.
    Migrate(String, String),
    /// Moves the volume of the writer to a host.
    MoveVolume(String),
    Data(DataCommand),
    /// `budget clear --reset`.
    ClearExpiry,
    /// `rollback`, with the number of `--to`.
    Restore(Option<u64>),
    /// `rollback GROUP`.
    RestoreGroup(String),
    /// `restart --rolling GROUP`.
    RollingRestart(String),
    /// `env set`, or `env unset`, of the variable that all services read.
    SetVariable(Option<u32>),
    /// Asks a job for a run.
    Run(String),
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Line {
    Setup(Box<Setup>),
    Defect(Defect),
    Action(u64, Action),
    Expect(String),
}

impl From<Scenario> for Script {
    fn from(scenario: Scenario) -> Self {
        Self { scenario, setup: None, defect: None, actions: Vec::new(), expected: Vec::new() }
    }
}

impl Script {
    /// Parses a script. The text of a scenario is one too.
    pub fn read(text: &str) -> Result<Self, ScenarioError> {
        let is_own = |text: &&str| {
            let value: serde_json::Value = serde_json::from_str(text).unwrap_or_default();
            ["setup", "defect", "action", "expect"].iter().any(|key| value.get(key).is_some())
        };
        // Empty lines keep the numbers of the others.
        let plain: Vec<_> = text.lines().map(|it| if is_own(&it) { "" } else { it }).collect();
        let mut script = Self::from(Scenario::read(&plain.join("\n"))?);
        for (line, text) in (1..).zip(text.lines()).filter(|(_, text)| is_own(text)) {
            match serde_json::from_str(text)
                .map_err(|source| ScenarioError::Line { line, source })?
            {
                Line::Setup(setup) => script.setup = Some(*setup),
                Line::Defect(defect) => script.defect = Some(defect),
                Line::Action(at, action) => script.actions.push((at, action)),
                Line::Expect(text) => script.expected.push(text),
            }
        }
        Ok(script)
    }

    /// Serializes the script in the format that [`Script::read`] parses.
    pub fn write(&self) -> String {
        let Self { scenario, setup, defect, actions, expected } = self.clone();
        let actions = actions.into_iter().map(|(at, action)| Line::Action(at, action));
        let lines =
            setup.map(Box::new).map(Line::Setup).into_iter().chain(defect.map(Line::Defect));
        let lines = lines.chain(actions).chain(expected.into_iter().map(Line::Expect));
        lines.fold(scenario.write(), |text, own| text + &line(&own))
    }

    /// The first expected text that `trace` does not have after the ones before it.
    pub fn first_missing(&self, mut trace: &str) -> Option<&str> {
        for text in &self.expected {
            let Some((_, rest)) = trace.split_once(text) else { return Some(text) };
            trace = rest;
        }
        None
    }
}
