//! The output of `levelhead explain`, in serializable form.

use reconciler_core::{
    reconcile::{Blocker, Explanation, Known},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

use super::{drift::DriftView, run::NodeView};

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

impl ExplainView {
    /// Converts the core's explanation. The caller fills in `drift`, `text` and `driven`.
    pub(crate) fn new(node: NodeView, explained: Explanation) -> Self {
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
