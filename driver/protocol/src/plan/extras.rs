//! The fields of a plan that are newer than [`PlanView`].
//!
//! In JSON they are ordinary fields of the plan. [`PlanView`] cannot gain a field, and the released
//! signatures between the planner and the console pass nothing else. In memory they are therefore a
//! header line of [`BoundView::observed`], which serialization removes. To add one, add it to
//! [`PlanExtras`] with an accessor on [`PlanView`].

use std::collections::BTreeMap;

use reconciler_core::id::GroupId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{
    config_change::ConfigChange,
    model::{BoundView, PlanView},
    resource_change::ResourceChangeView,
};
use crate::{cost::plan::PlanCostView, maintenance::OutsideWindow};

/// The start of the header line. Every other line of the observed state starts with `{`.
const HEADER: &str = "# extras: ";

/// The newer fields of a plan.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PlanExtras {
    /// The changed keys, apart from those of resources.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub config_changes: Vec<ConfigChange>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub resources: Vec<ResourceChangeView>,
    /// Sentences to show with a group.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub notes: BTreeMap<GroupId, Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cost: Option<PlanCostView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outside_window: Option<OutsideWindow>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub deletes_history: bool,
}

impl PlanView {
    /// One line for each key that the plan changes in `group`, or outside the groups for `None`.
    ///
    /// A line reads `~ boot.env.VERSION: "1" -> "2" (forces replacement)`, and starts with `+` or
    /// `-` for an added or removed key. Credentials are redacted and long values are cut. A change
    /// of `count` is not included: see [`PlanGroupView`](crate::PlanGroupView).
    pub fn config_changes(&self, group: Option<&GroupId>) -> Vec<String> {
        let mut changes = self.bound.extras().config_changes;
        changes.retain(|change| change.group() == group.map(GroupId::as_str));
        changes.iter().map(ConfigChange::line).collect()
    }

    /// The changes to volumes, networks and services. Unchanged ones are left out.
    pub fn resources(&self) -> Vec<ResourceChangeView> {
        self.bound.extras().resources
    }

    /// The hourly price and the spend, if the run has prices or a budget.
    pub fn cost(&self) -> Option<PlanCostView> {
        self.bound.extras().cost
    }

    /// Set if the plan needs a maintenance window that was not open when it was made.
    pub fn outside_window(&self) -> Option<OutsideWindow> {
        self.bound.extras().outside_window
    }

    /// A sentence to show if the plan lowers `[retention]` for the journal.
    pub fn history_note(&self) -> Option<&'static str> {
        self.bound.extras().deletes_history.then_some(
            "History beyond the new [retention] is deleted, after a backup to backups/ in the state \
             directory.",
        )
    }

    /// True if the plan deletes a volume.
    pub fn deletes_volumes(&self) -> bool {
        self.resources().iter().any(ResourceChangeView::is_deletion)
    }

    /// Sentences to show with the changes of `group`.
    pub fn notes(&self, group: &GroupId) -> Vec<String> {
        self.bound.extras().notes.remove(group).unwrap_or_default()
    }
}

impl BoundView {
    /// The text that [`Self::observation`] is the digest of.
    pub(super) fn observed_state(&self) -> &str {
        self.split_header().map_or(self.observed.as_str(), |(_, state)| state)
    }

    pub(super) fn extras(&self) -> PlanExtras {
        let extras = self.split_header().and_then(|(json, _)| serde_json::from_str(json).ok());
        extras.unwrap_or_default()
    }

    /// Replaces the newer fields. Call this after `observed` is set.
    #[doc(hidden)]
    pub fn set_extras(&mut self, extras: &PlanExtras) {
        let state = self.observed_state();
        self.observed = if *extras == PlanExtras::default() {
            state.to_owned()
        } else {
            format!("{HEADER}{}\n{state}", serde_json::json!(extras))
        };
    }

    fn split_header(&self) -> Option<(&str, &str)> {
        self.observed.strip_prefix(HEADER)?.split_once('\n')
    }
}

/// The JSON fields that [`PlanView::bound`] is written as.
#[derive(Serialize, Deserialize)]
struct Fields {
    bound: Box<BoundView>,
    #[serde(flatten)]
    extras: PlanExtras,
}

pub(super) fn serialize<S: Serializer>(bound: &BoundView, out: S) -> Result<S::Ok, S::Error> {
    let extras = bound.extras();
    let mut bound = Box::new(bound.clone());
    bound.set_extras(&PlanExtras::default());
    Fields { bound, extras }.serialize(out)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Box<BoundView>, D::Error> {
    let Fields { mut bound, extras } = Fields::deserialize(input)?;
    bound.set_extras(&extras);
    Ok(bound)
}
