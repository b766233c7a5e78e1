//! A scenario: the initial fleet and the timed inputs. It fully determines a simulation.
//!
//! The text format is one JSON value per line: a header, then each input. A scenario can be reduced
//! by hand by deleting lines.

use reconciler_core::{
    desired::{GateCondition, GroupKind},
    effect::{CommandKind, FailureClass},
};
use serde::{Deserialize, Serialize};

use crate::bugs::catalog::Bug;

/// The version of the text format.
const FORMAT_VERSION: u32 = 1;

/// The input of one simulation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// The seed for latencies. It also names the scenario.
    pub seed: u64,
    /// The seeded bug to inject, if any.
    pub bug: Option<Bug>,
    /// The initial groups.
    pub groups: Vec<Group>,
    /// The inputs, in time order.
    pub inputs: Vec<Timed>,
}

/// A group in the initial fleet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Group {
    /// The group's name. A group named `app` uses a volume and a network.
    pub name: String,
    /// The number of nodes.
    pub count: u32,
    /// The provider: `strict` or `lax`.
    pub provider: String,
    /// Whether it is a service or a job.
    pub kind: GroupKind,
    /// The number of extra nodes allowed during an update.
    pub surge: u32,
    /// The group that it depends on, and the condition.
    pub after: Option<(String, GateCondition)>,
    /// True if its nodes have probes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub probed: bool,
}

/// An input and its time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Timed {
    /// Milliseconds since the start.
    pub at: u64,
    /// The input.
    pub input: Input,
}

/// An operator action or a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Input {
    /// An operator scales a group.
    Scale(String, u32),
    /// An operator changes a group's revision.
    Revise(String, u32),
    /// A group's count changes in the watched file.
    File(String, u32),
    /// The watched file becomes unreadable.
    BadFile,
    /// An operator restarts a group or slot.
    Restart(String),
    /// An operator stops a group or slot, or takes down `the run` or `the run and its volumes`.
    Stop(String),
    /// An operator starts a group or slot.
    Start(String),
    /// An operator pauses a group's update.
    Pause(String),
    /// An operator resumes a group's update.
    Resume(String),
    /// An operator rolls back a group's update.
    Rollback(String),
    /// An operator releases the holds of a slot or group.
    Release(String),
    /// The next effect of this kind has a fault.
    Fault(CommandKind, EffectFault),
    /// The next listing of a provider has a fault.
    Listing(String, ListingFault),
    /// The next inspection gives no answer.
    BlindLook,
    /// The workload of a slot exits with this status.
    Exit(String, i32),
    /// The workloads of a slot fail every probe for this many milliseconds.
    Ill(String, u64),
    /// The workloads of a slot cannot be probed for this many milliseconds.
    Mute(String, u64),
    /// The leases of a slot disappear from their provider, or a resource such as `volume.data` does.
    Vanish(String),
    /// A resource appears that carries the run's labels but that no driver created.
    Foreign(String, u32),
    /// The driver crashes at this point, and another starts this many milliseconds later.
    Crash(CrashPoint, u64),
    /// The driver stalls for this many milliseconds.
    Stall(u64),
    /// After journaling its next intents, the driver stalls for this many milliseconds while
    /// another one takes over.
    Takeover(u64),
    /// The driver shuts down gracefully, and another starts this many milliseconds later.
    Quit(u64),
    /// The wall clock jumps by this many milliseconds.
    Clock(i64),
    /// The next journal write takes this many milliseconds.
    SlowDisk(u64),
    /// The journal cannot be written for up to a minute.
    FullDisk,
}

/// A fault in an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EffectFault {
    /// It fails definitely.
    Refused(FailureClass),
    /// It is not applied, and the response is lost.
    LostUndone,
    /// It is applied, and the response is lost.
    LostDone,
    /// It is applied, but reported as a definite failure.
    DeniedDone,
    /// It is not applied, but reported as a success.
    ClaimedUndone,
    /// It is applied long after its deadline.
    Late,
    /// The provider panics. True if the effect was applied first.
    Crashed(bool),
}

/// A fault in a listing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ListingFault {
    /// It is empty, but claims to be complete.
    Empty,
    /// It omits the first resource, but claims to be complete.
    Short,
    /// It has half of the resources, and is marked as partial.
    Partial,
    /// It fails.
    Failed,
    /// It reports every workload as exited.
    Ended,
    /// It is correct, but arrives this many seconds late.
    Slow(u64),
}

/// The point at which a driver crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CrashPoint {
    /// Between two steps.
    Now,
    /// On submitting the next commit, which is lost.
    BeforeCommit,
    /// After the next commit is durable, before the acknowledgement.
    AfterCommit,
    /// Just before sending the next effect.
    BeforeEffect,
    /// While the next effect is in flight. The effect still runs.
    DuringEffect,
    /// After the next effect is applied, before the response.
    AfterEffect,
}

/// An error from parsing a scenario.
#[derive(Debug, thiserror::Error)]
pub enum ScenarioError {
    /// The text is empty.
    #[error("the scenario is empty; its first line must be a header")]
    Empty,
    /// The format version is not supported.
    #[error("unsupported scenario format {0}, expected {FORMAT_VERSION}")]
    Form(u32),
    /// A line is invalid.
    #[error("line {line} is invalid")]
    Line {
        /// The 1-based line number.
        line: usize,
        /// The underlying error.
        #[source]
        source: serde_json::Error,
    },
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct Header {
    #[serde(rename = "story")]
    version: u32,
    seed: u64,
    bug: Option<Bug>,
    groups: Vec<Group>,
}

impl Scenario {
    /// Parses a scenario.
    ///
    /// # Errors
    ///
    /// Fails if the text is empty, has another format version, or has an invalid line.
    pub fn read(text: &str) -> Result<Self, ScenarioError> {
        let lines = text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty());
        let mut lines = lines.map(|(at, line)| (at + 1, line));
        let (line, first) = lines.next().ok_or(ScenarioError::Empty)?;
        let wrong = |line| move |source| ScenarioError::Line { line, source };
        let header: Header = serde_json::from_str(first).map_err(wrong(line))?;
        if header.version != FORMAT_VERSION {
            return Err(ScenarioError::Form(header.version));
        }
        let inputs = lines.map(|(line, text)| serde_json::from_str(text).map_err(wrong(line)));
        let inputs = inputs.collect::<Result<_, _>>()?;
        let Header { seed, bug, groups, .. } = header;
        Ok(Self { seed, bug, groups, inputs })
    }

    /// Serializes the scenario in the format that [`Scenario::read`] parses.
    pub fn write(&self) -> String {
        let Self { seed, bug, groups, inputs } = self.clone();
        let header = Header { version: FORMAT_VERSION, seed, bug, groups };
        let mut text = line(&header);
        for input in &inputs {
            text.push_str(&line(input));
        }
        text
    }
}

pub(super) fn line(value: &impl Serialize) -> String {
    let text = serde_json::to_string(value).expect("a scenario is always valid JSON");
    text + "\n"
}
