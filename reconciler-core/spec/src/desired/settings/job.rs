//! The keys that only jobs have, such as `outputs`, and `together`.
#![allow(missing_docs, reason = "internal")]

use alloc::{borrow::ToOwned as _, collections::BTreeMap, string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    canonical::Canon,
    desired::{
        ClusterShape, DesiredNodeShape, NodeSpec, RunNodeGroupSpec, compact_serde::is_default,
    },
    id::{Generation, GroupId, LogicalNodeId, RevisionDigest},
    time::Millis,
    util::tree::CollectTree as _,
};

const JOB_DATA_DIR: &str = "job_data_dir";
const WORKDIR_OF_RUN: &str = "workdir_of_run";

/// What happens to the results and the machine of a job. A change replaces no node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobTerms {
    #[serde(skip_serializing_if = "is_default")]
    pub outputs: Option<Outputs>,
    /// How long a rented machine is kept after its job has ended.
    #[serde(skip_serializing_if = "is_default")]
    pub release_after: Option<Millis>,
    /// How long the GPUs of a job may be idle before its attempt fails.
    #[serde(skip_serializing_if = "is_default")]
    pub idle_limit: Option<Millis>,
    /// The most trials that run, or have a rented machine, at one time.
    #[serde(skip_serializing_if = "is_default")]
    pub at_once: Option<u32>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub inputs: Vec<Input>,
    /// In the terms of a record, the values of its trial.
    #[serde(default, skip_serializing_if = "is_default")]
    pub values: Values,
    /// Only the terms of a record have it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub preemptions: Preemptions,
    /// True if a failure of its own program is not retried. Only the terms of a record have it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_failure_final: bool,
}

/// The cost of a lost machine to a job that has saved on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Preemptions {
    /// One attempt, because the file sets `attempts` or the job does not resume.
    #[default]
    Counted,
    /// Nothing, but the job is held after [`Self::MAX`] of them.
    Limited,
    /// Nothing, because a `ttl` or `max_total` bounds the bill.
    Unlimited,
}

impl Preemptions {
    pub const MAX: u32 = 20;
}

/// A data set that each machine gets once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Input {
    /// A path on the driver's machine, which may be relative to the folder of the file.
    pub from: String,
    /// Its path in the directory of the code.
    pub link: String,
}

/// One value for each variable of a `matrix`.
pub type Values = BTreeMap<String, String>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trial {
    pub values: Values,
    /// True if the `matrix` no longer has it. It keeps its slot and its results, and is stopped.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_dropped: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outputs {
    /// A relative path in `{data}`.
    pub from: String,
    /// A folder on the driver's machine, which may be relative to that of the file.
    pub to: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub every: Option<Millis>,
    /// True if the copy on the driver's machine follows the job's deletions.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mirror: bool,
    /// True if every rank starts with the files of all ranks.
    #[serde(default, skip_serializing_if = "is_default")]
    pub shared: bool,
    /// The number of states that are kept, if the file says.
    #[serde(default, skip_serializing_if = "is_default")]
    pub keep: Option<u32>,
}

/// One run of a job with outputs. Its attempts go on from each other's checkpoints, even across revisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobRun {
    /// The generation and the revision with which it began. Together they identify it.
    pub born: Generation,
    pub first: RevisionDigest,
    /// The revision that carries it on.
    pub current: RevisionDigest,
    /// True once `up --resume` has continued it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub was_resumed: bool,
    /// The last revision with which `up --resume` has given it other work.
    #[serde(default, skip_serializing_if = "is_default")]
    pub changed: Option<RevisionDigest>,
    /// The restart rounds that have passed while it was set aside for another run.
    #[serde(default, skip_serializing_if = "is_default")]
    pub missed_rounds: u32,
    /// Set by `up --keep-finished`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub kept: Option<KeptResults>,
}

/// Identifies the results of earlier work that count for a run too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptResults {
    /// The beginning of the run that has them.
    pub born: Generation,
    pub work: RevisionDigest,
    pub missed_rounds: u32,
}

impl JobRun {
    pub const fn new(born: Generation, first: RevisionDigest) -> Self {
        Self {
            born,
            first,
            current: first,
            was_resumed: false,
            changed: None,
            missed_rounds: 0,
            kept: None,
        }
    }

    pub fn is_same(&self, other: &Self) -> bool {
        self.born == other.born && self.first == other.first
    }

    /// Identifies its code, command and variables, whatever machine it asks for.
    pub fn work(&self) -> RevisionDigest {
        self.changed.unwrap_or(self.first)
    }

    /// How often a slot in the restart `round` has been repeated.
    pub const fn repetition(&self, round: u32) -> u32 {
        round.saturating_sub(self.missed_rounds)
    }
}

/// All of `{data}`, fetched when the job ends.
impl Default for Outputs {
    fn default() -> Self {
        let to = "results".to_owned();
        Self { from: String::new(), to, every: None, mirror: false, shared: false, keep: None }
    }
}

impl Outputs {
    /// True if an attempt of `run` gets the last checkpoint. Other jobs may not expect to find one.
    pub fn resumes(&self, run: Option<&JobRun>) -> bool {
        self.every.is_some() || self.shared || run.is_some_and(|run| run.was_resumed)
    }
}

impl JobTerms {
    pub(crate) fn canon(&self) -> Canon {
        let time = |time: Option<Millis>| time.map_or(Canon::Null, |it| Canon::num(it.get()));
        let outputs = self.outputs.as_ref().map_or(Canon::Null, |outputs| {
            let Outputs { from, to, every, mirror, shared, keep } = outputs;
            let flags = [(mirror, "mirror"), (shared, "shared")];
            let flags =
                flags.into_iter().filter(|(is_set, _)| **is_set).map(|(_, name)| Canon::text(name));
            let flags = flags.chain(keep.map(|keep| Canon::num(keep.into())));
            Canon::list([Canon::text(from), Canon::text(to), time(*every)].into_iter().chain(flags))
        });
        let idle_limit = self.idle_limit.map(|limit| ("idle-limit-ms", Canon::num(limit.get())));
        let at_once = self.at_once.map(|limit| ("at-once", Canon::num(u64::from(limit))));
        let always = [("outputs", outputs), ("release-after-ms", time(self.release_after))];
        let inputs = self.inputs.iter().map(|input| Canon::text(&input.from));
        let inputs = (!self.inputs.is_empty()).then(|| ("inputs", Canon::list(inputs)));
        Canon::object(always.into_iter().chain(idle_limit).chain(at_once).chain(inputs))
    }
}

#[doc(hidden)]
impl NodeSpec {
    /// The key of `together` among the [stored settings](Self::stored_settings).
    pub const TOGETHER: &str = "together";

    /// True if the nodes of its group start and stop as one.
    pub fn is_together(&self) -> bool {
        self.setting(Self::TOGETHER).is_some()
    }

    /// True if `other` differs at most in the machine that it runs on.
    pub fn does_same_work(&self, other: &Self) -> bool {
        let work = |spec: &Self| {
            let mut work = spec.clone();
            work.provider = self.provider.clone();
            work.shape.cpu_millis = None;
            work.shape.memory_mib = None;
            work.shape.disk_gib = None;
            work.shape.gpus = None;
            work.set_setting(Self::PROVIDER_GENERATION, None);
            work.set_settings_in("networks", []);
            // A provider's table may have the image.
            let images = spec
                .settings_in("for")
                .filter(|(key, _)| key.split('.').next_back() == Some("image"));
            work.set_settings_in(
                "for",
                images.map(|(key, value)| (key.to_owned(), value.to_owned())),
            );
            work
        };
        work(self) == work(other)
    }

    /// True if a machine that was rented for `other` is one that this spec would rent.
    pub fn has_same_machine(&self, other: &Self) -> bool {
        let resources = |spec: &Self| DesiredNodeShape {
            labels: spec
                .declared_labels()
                .map(|(name, value)| (name.clone(), value.clone()))
                .collect_tree(),
            ..spec.shape.clone()
        };
        let tables = ["for", "networks", "volumes"];
        self.provider == other.provider
            && resources(self) == resources(other)
            && self.boot.ports == other.boot.ports
            && self.is_together() == other.is_together()
            && self.setting(Self::PROVIDER_GENERATION) == other.setting(Self::PROVIDER_GENERATION)
            && tables.iter().all(|table| self.settings_in(table).eq(other.settings_in(table)))
    }

    /// The folder on a host that has the data of jobs. It is empty until the host has filled it in.
    pub fn job_data_dir(&self) -> Option<&str> {
        self.setting(JOB_DATA_DIR)
    }

    /// Asks for a `{data}` that has the same path on every host. It is no part of a revision.
    #[must_use]
    pub fn with_job_data_dir(mut self, dir: String) -> Self {
        self.set_setting(JOB_DATA_DIR, Some(dir));
        self
    }

    pub fn workdir_of_run(&self) -> Option<&str> {
        self.setting(WORKDIR_OF_RUN)
    }

    /// Asks for a copy of the code that only the run `id` has worked in. It is no part of a revision.
    #[must_use]
    pub fn with_workdir_of_run(mut self, id: String) -> Self {
        self.set_setting(WORKDIR_OF_RUN, Some(id));
        self
    }

    #[must_use]
    pub fn together(mut self) -> Self {
        self.set_setting(Self::TOGETHER, Some("true".to_owned()));
        self
    }
}

#[doc(hidden)]
impl ClusterShape {
    /// The trials of a `matrix`, by index.
    pub fn trials(&self, group: &GroupId) -> &[Trial] {
        self.settings(group).map_or(&[], |settings| &settings.trials)
    }

    pub fn trial(&self, slot: &LogicalNodeId) -> Option<&Trial> {
        self.trials(&slot.group).get(slot.index as usize)
    }

    /// The shape of a file with the stopped slots that `live` keeps for dropped trials, for a comparison.
    #[must_use]
    pub fn with_dropped_trials_of(&self, live: &Self) -> Self {
        let names = live.settings.declared.keys().filter(|name| !live.trials(name).is_empty());
        self.with_each(names, |group| {
            for (index, _) in
                (0..u32::MAX).zip(live.trials(&group.group)).filter(|(_, trial)| trial.is_dropped)
            {
                group.count = group.count.saturating_add(1);
                group.power = group.power.switched_slot(index, true, group.count);
            }
        })
    }

    /// The same generation, in which `edit` has changed the count, the power or the policy of `group`.
    #[must_use]
    pub fn with_slots(&self, group: &GroupId, edit: impl Fn(&mut RunNodeGroupSpec)) -> Self {
        self.with_each([group], edit)
    }
}
