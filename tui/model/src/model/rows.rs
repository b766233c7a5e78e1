//! The rows of the fleet table after filtering, sorting and collapsing. Rows are indices into the
//! snapshot.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use driver_protocol::{GroupView, NodeView, RunView};
use reconciler_core::{
    id::{GroupId, LogicalNodeId},
    time::{Millis, Timestamp},
};

use super::{
    ages::Ages,
    filter::{self, Filter},
    sort::Order,
    usage::Usage,
};

/// One row of the fleet table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Row {
    /// A group heading, by index into the snapshot's groups.
    Group(usize),
    /// A node, by index into the snapshot's nodes.
    Node(usize),
}

/// The identity of a row, independent of its position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RowId {
    /// A group.
    Group(GroupId),
    /// A slot.
    Node(LogicalNodeId),
}

impl RowId {
    /// The name of the node or group.
    #[doc(hidden)]
    pub fn name(&self) -> String {
        match self {
            Self::Group(group) => group.to_string(),
            Self::Node(slot) => slot.to_string(),
        }
    }

    /// The group that the row belongs to.
    pub const fn group(&self) -> &GroupId {
        match self {
            Self::Group(group) => group,
            Self::Node(slot) => &slot.group,
        }
    }
}

/// The rows of the fleet table.
#[derive(Clone, Debug, Default)]
pub struct Rows {
    list: Vec<Row>,
    /// The nodes whose row also stands for their group.
    lone: BTreeSet<usize>,
    matching: usize,
}

/// The settings that select and order the rows.
#[derive(Clone, Copy, Debug)]
pub struct Criteria<'a> {
    pub filter: &'a Filter,
    /// Show only nodes with problems.
    pub problems: bool,
    /// The collapsed groups.
    pub folded: &'a BTreeSet<GroupId>,
    pub order: Order,
    pub usage: &'a Usage,
    pub ages: &'a Ages,
    /// Show only group headings.
    pub(crate) headings: bool,
    /// The reference time for ages.
    pub now: Timestamp,
}

impl Criteria<'_> {
    fn matches(&self, node: &NodeView) -> bool {
        (!self.problems || filter::has_problem(node)) && self.filter.accepts(node, self.age(node))
    }

    fn age(&self, node: &NodeView) -> Millis {
        // Most filters need no age, so spare a large fleet the lookups.
        if self.filter.counts_ages() {
            self.now.since(self.ages.start_of(node))
        } else {
            Millis::ZERO
        }
    }

    fn hides(&self, group: &GroupId) -> bool {
        self.headings || self.folded.contains(group)
    }

    fn is_unfiltered(&self) -> bool {
        !self.problems && self.filter.is_empty()
    }
}

impl Rows {
    /// Builds the rows for a snapshot.
    pub fn new(view: &RunView, criteria: Criteria<'_>) -> Self {
        if !criteria.order.is_grouped() && !criteria.headings {
            return Self::flat(view, criteria);
        }
        let mut rows = Self::default();
        let mut group_ranges = group_ranges(&view.nodes);
        for (at, group) in view.groups.iter().enumerate() {
            let own = group_ranges.remove(&group.group).unwrap_or_default();
            if group.want == 1 && own.len() == 1 && group.orphans == 0 && !criteria.headings {
                rows.lone.insert(own.start);
                rows.add(view, own, criteria, false);
                continue;
            }
            let heading = rows.list.len();
            rows.list.push(Row::Group(at));
            let shown = rows.add(view, own, criteria, criteria.hides(&group.group));
            if shown == 0 && !criteria.is_unfiltered() {
                rows.list.truncate(heading);
            }
        }
        for own in group_ranges.into_values() {
            rows.add(view, own, criteria, criteria.headings);
        }
        rows
    }

    /// Builds a sorted list of nodes without group headings.
    fn flat(view: &RunView, criteria: Criteria<'_>) -> Self {
        let nodes = view.nodes.iter().enumerate();
        let mut chosen: Vec<(usize, &NodeView)> =
            nodes.filter(|(_, node)| criteria.matches(node)).collect();
        criteria.order.sort(&mut chosen, criteria.usage, criteria.ages);
        let list: Vec<Row> = chosen.into_iter().map(|(at, _)| Row::Node(at)).collect();
        Self { matching: list.len(), list, lone: BTreeSet::new() }
    }

    fn add(
        &mut self,
        view: &RunView,
        range: Range<usize>,
        criteria: Criteria<'_>,
        folded: bool,
    ) -> usize {
        let before = self.matching;
        for at in range {
            if view.nodes.get(at).is_some_and(|node| criteria.matches(node)) {
                self.matching = self.matching.saturating_add(1);
                if !folded {
                    self.list.push(Row::Node(at));
                }
            }
        }
        self.matching.saturating_sub(before)
    }

    /// The time until an age filter changes the rows.
    pub(crate) fn until_changes(view: &RunView, criteria: Criteria<'_>) -> Option<Millis> {
        if !criteria.filter.counts_ages() {
            return None;
        }
        view.nodes.iter().filter_map(|node| criteria.filter.until_changes(criteria.age(node))).min()
    }

    #[expect(clippy::len_without_is_empty, reason = "nothing asks for it")]
    pub fn len(&self) -> usize {
        self.list.len()
    }

    /// The number of nodes that match the filter, including those in collapsed groups.
    pub const fn matching(&self) -> usize {
        self.matching
    }

    /// Returns up to `count` rows, starting at `top`.
    pub fn window(&self, top: usize, count: usize) -> &[Row] {
        let end = top.saturating_add(count).min(self.list.len());
        self.list.get(top.min(end)..end).unwrap_or_default()
    }

    /// The nodes in [`Self::window`].
    pub fn nodes<'a>(
        &self,
        view: &'a RunView,
        top: usize,
        count: usize,
    ) -> impl Iterator<Item = &'a NodeView> {
        self.window(top, count).iter().filter_map(|row| match row {
            Row::Node(at) => view.nodes.get(*at),
            Row::Group(_) => None,
        })
    }

    /// True if the node with this index is the only one of its group, which then has no heading.
    pub fn is_lone(&self, node: usize) -> bool {
        self.lone.contains(&node)
    }

    /// The identity of the row at index `at`.
    pub fn id(&self, view: &RunView, at: usize) -> Option<RowId> {
        match self.list.get(at)? {
            Row::Group(group) => view.groups.get(*group).map(|g| RowId::Group(g.group.clone())),
            Row::Node(node) => view.nodes.get(*node).map(|n| RowId::Node(n.slot.clone())),
        }
    }

    /// The index of the row `id`. A group of one node has the row of that node.
    pub fn find(&self, view: &RunView, id: &RowId) -> Option<usize> {
        self.list.iter().position(|row| match (row, id) {
            (Row::Group(at), RowId::Group(group)) => is_group(view.groups.get(*at), group),
            (Row::Node(at), RowId::Node(slot)) => is_slot(view.nodes.get(*at), slot),
            (Row::Node(at), RowId::Group(group)) => {
                self.is_lone(*at)
                    && view.nodes.get(*at).is_some_and(|node| node.slot.group == *group)
            }
            (Row::Group(_), RowId::Node(_)) => false,
        })
    }
}

fn is_group(view: Option<&GroupView>, group: &GroupId) -> bool {
    view.is_some_and(|view| view.group == *group)
}

fn is_slot(view: Option<&NodeView>, slot: &LogicalNodeId) -> bool {
    view.is_some_and(|view| view.slot.index == slot.index && view.slot.group == slot.group)
}

/// The index range of each group's nodes. Relies on nodes being sorted by slot.
fn group_ranges(nodes: &[NodeView]) -> BTreeMap<GroupId, Range<usize>> {
    let mut out = BTreeMap::new();
    let mut start = 0_usize;
    for run in nodes.chunk_by(|a, b| a.slot.group == b.slot.group) {
        let end = start.saturating_add(run.len());
        if let Some(first) = run.first() {
            out.insert(first.slot.group.clone(), start..end);
        }
        start = end;
    }
    out
}
