//! The restarts, CPU and memory of nodes and groups, with a short history for sparklines.

use std::collections::{BTreeMap, VecDeque};

use driver_protocol::{NodeView, UsageView};
use reconciler_core::id::{GroupId, LogicalNodeId};
use tui_kit::style::{columns::USAGE_FROM, layout::Tab};
use tui_text::{node_status::NodeStatus, usage_text};

use super::{Model, popup::Popup, rows::Row};

/// The number of readings kept per node.
const HISTORY: usize = 60;

/// The CPU and memory of a node or a group at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// In tenths of a percent of one core.
    pub cpu: Option<u64>,
    /// In bytes.
    pub memory: Option<u64>,
    /// In tenths of a percent of one device.
    pub gpu: Option<u64>,
    /// The memory of the GPUs, in bytes.
    pub vram: Option<u64>,
}

impl Reading {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "the cast saturates, and the fraction is rounded away"
    )]
    fn new(percents: [Option<f64>; 2], [memory, vram]: [Option<u64>; 2]) -> Self {
        let [cpu, gpu] = percents.map(|known| known.map(|percent| (percent * 10.0).round() as u64));
        Self { cpu, memory, gpu, vram }
    }

    /// The figures, in the order of [`Self::cells`].
    pub const fn figures(self) -> [Option<u64>; 4] {
        [self.cpu, self.memory, self.gpu, self.vram]
    }

    /// The figures as they are displayed.
    pub fn cells(self) -> [String; 4] {
        let percent = |tenths| f64::from(u32::try_from(tenths).unwrap_or(u32::MAX)) / 10.0;
        [
            usage_text::cpu(self.cpu.map(percent)),
            usage_text::memory(self.memory),
            usage_text::cpu(self.gpu.map(percent)),
            usage_text::memory(self.vram),
        ]
    }
}

#[derive(Clone, Debug, Default)]
struct Series {
    restarts: u64,
    /// Oldest first.
    readings: VecDeque<Reading>,
}

/// The usage that the driver last reported.
#[derive(Clone, Debug, Default)]
pub struct Usage {
    nodes: BTreeMap<LogicalNodeId, Series>,
    groups: BTreeMap<GroupId, Reading>,
}

impl Usage {
    fn add(&mut self, view: &UsageView) {
        let mut before = std::mem::take(self).nodes;
        for node in &view.nodes {
            let known = before.remove_entry(&node.slot);
            let (slot, mut series) =
                known.unwrap_or_else(|| (node.slot.clone(), Series::default()));
            if series.readings.len() == HISTORY {
                series.readings.pop_front();
            }
            series.readings.push_back(Reading::new(
                [node.cpu_percent, node.gpu_percent],
                [node.memory_bytes, node.gpu_memory_bytes],
            ));
            series.restarts = node.restarts;
            self.nodes.insert(slot, series);
        }
        for it in &view.groups {
            self.groups.insert(
                it.group.clone(),
                Reading::new(
                    [it.cpu_percent, it.gpu_percent],
                    [it.memory_bytes, it.gpu_memory_bytes],
                ),
            );
        }
    }

    /// The latest reading of a node. It is empty once the snapshot says that the workload has ended.
    pub fn of(&self, node: &NodeView) -> Reading {
        let ended = matches!(
            NodeStatus::of(node),
            NodeStatus::Pending | NodeStatus::Completed | NodeStatus::Stopped
        );
        self.history(&node.slot).next_back().filter(|_| !ended).unwrap_or_default()
    }

    /// True if the tables need columns for GPUs.
    pub fn has_gpus(&self) -> bool {
        self.groups.values().any(|total| total.gpu.or(total.vram).is_some())
    }

    pub fn of_group(&self, group: &GroupId) -> Reading {
        self.groups.get(group).copied().unwrap_or_default()
    }

    pub fn restarts(&self, slot: &LogicalNodeId) -> Option<u64> {
        self.nodes.get(slot).map(|series| series.restarts)
    }

    /// The recent readings of a node, oldest first.
    pub fn history(&self, slot: &LogicalNodeId) -> impl DoubleEndedIterator<Item = Reading> {
        self.nodes.get(slot).into_iter().flat_map(|series| series.readings.iter().copied())
    }
}

impl Model {
    /// Displays a new reading of the nodes' usage, or with `None` forgets the usage. It is ignored
    /// while the view is paused. The screen is redrawn only if it changes.
    pub fn show_usage(&mut self, usage: Option<&UsageView>) {
        if self.paused {
            return;
        }
        let before = self.usage_on_screen();
        match usage {
            Some(view) => self.usage.add(view),
            None => self.usage = Usage::default(),
        }
        if self.order.key.is_usage() {
            self.rebuild_rows();
        }
        self.dirty |= self.has_sparklines() || before != self.usage_on_screen();
    }

    /// True if the screen has a place for usage, so that it is worth asking the driver for it.
    #[doc(hidden)]
    pub fn wants_usage(&self) -> bool {
        let has_rows = self.tab == Tab::Nodes && !self.layout().list.is_empty();
        let has_use = self.order.key.is_usage() || usize::from(self.screen.width) >= USAGE_FROM;

        self.is_connected() && !self.paused && (self.has_sparklines() || (has_rows && has_use))
    }

    const fn has_sparklines(&self) -> bool {
        matches!(self.popup, Some(Popup::Detail { raw: false, .. }))
    }

    /// The visible rows, with the part of their text that depends on the usage.
    fn usage_on_screen(&self) -> Vec<(Row, Option<u64>, [String; 4])> {
        let Some(view) = self.shown.as_deref() else { return Vec::new() };
        let rows = self.visible_rows(self.layout().page).into_iter().map(|(_, row)| row);
        let cells = |row: Row| {
            let (restarts, reading) = match row {
                Row::Group(at) => (None, self.usage.of_group(&view.groups.get(at)?.group)),
                Row::Node(at) => {
                    let node = view.nodes.get(at)?;
                    (self.usage.restarts(&node.slot), self.usage.of(node))
                }
            };
            Some((row, restarts, reading.cells()))
        };
        rows.filter_map(cells).collect()
    }
}
