//! The output of `levelhead explain`, in serializable form.

use reconciler_core::{
    id::{LogicalNodeId, PassNumber},
    observed::StageName,
    reconcile::{Blocker, Explanation, Known},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

use super::{
    drift::DriftView,
    run::{EventView, NodeView},
};

/// The value of a fact.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FactValue {
    /// A text.
    Text(String),
    /// A number.
    Count(u64),
    /// A time.
    At(Timestamp),
}

/// One input of the decision about a slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FactView {
    /// The stable name of the fact. Text output may use a different label.
    pub name: String,
    /// The value of the fact.
    #[serde(flatten)]
    pub value: FactValue,
}

impl FactView {
    #[doc(hidden)]
    pub fn text(name: &str, text: String) -> Self {
        Self { name: name.to_owned(), value: FactValue::Text(text) }
    }
}

/// Something that blocks a slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockerView {
    /// A description of the blocker.
    pub what: String,
    /// The command that resolves it, if an operator must act.
    pub way_out: Option<String>,
}

/// A full explanation of a slot: its node, the rule that applied, and the inputs of that rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExplainView {
    /// The node. Its `reason` is the one-line explanation, and its `due` is when that next changes
    /// without input.
    #[serde(flatten)]
    pub node: NodeView,
    /// The name of the rule that applied.
    pub rung: String,
    /// The facts that the rule read.
    pub facts: Vec<FactView>,
    /// Everything that blocks the slot.
    pub blockers: Vec<BlockerView>,
    /// The slot's drift.
    pub drift: Vec<DriftView>,
    /// The slot's lines in the fixture format, which contain every input of the decision.
    #[serde(default)]
    pub text: Vec<String>,
    /// True if a running driver produced this. Otherwise it comes from the journal and may be out
    /// of date.
    pub driven: bool,
}

/// A point in a run's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// The end of a pass.
    Pass(PassNumber),
    /// A time.
    Time(Timestamp),
}

/// The state of a slot at an earlier moment, as far as the journal still has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastView {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The time of the moment.
    pub at: Timestamp,
    /// The last pass until then, if it is known.
    pub pass: Option<PassNumber>,
    /// The slot's stage, or `None` if it had no node or its stage is not known.
    pub stage: Option<StageName>,
    /// When it entered that stage, if that is known.
    pub since: Option<Timestamp>,
    /// A one-line description of its state.
    pub reason: String,
    /// The events that began the holds and probe failures that were in force.
    pub problems: Vec<EventView>,
    /// The slot's last failure until then.
    pub last_failure: Option<EventView>,
    /// The last change to the run's desired state until then.
    pub last_change: Option<EventView>,
    /// The last events of the slot and its group until then, oldest first.
    pub before: Vec<EventView>,
    /// The first ones that followed.
    pub after: Vec<EventView>,
    /// The time of the oldest event, if earlier ones were deleted. The other fields then omit
    /// anything older.
    pub history_from: Option<Timestamp>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

impl ExplainView {
    /// Converts the core's explanation. The caller fills in `drift`, `text` and `driven`.
    #[doc(hidden)]
    pub fn new(node: NodeView, explained: Explanation) -> Self {
        let blocker = |Blocker { what, way_out }: Blocker| BlockerView { what, way_out };
        let fact = |(name, known): (&str, Known)| FactView {
            name: name.to_owned(),
            value: match known {
                Known::Text(text) => FactValue::Text(text),
                Known::Count(count) => FactValue::Count(count),
                Known::At(at) => FactValue::At(at),
            },
        };
        Self {
            node: NodeView { reason: explained.line, due: explained.due, ..node },
            rung: explained.rung.to_owned(),
            facts: explained.facts.into_iter().map(fact).collect(),
            blockers: explained.blockers.into_iter().map(blocker).collect(),
            drift: Vec::new(),
            text: Vec::new(),
            driven: false,
        }
    }
}
