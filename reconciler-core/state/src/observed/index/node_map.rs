//! A copy-on-write tree of one group's records.
//!
//! A snapshot costs a few reference counts, and a change copies one path of the tree.

use crate::{
    desired::{GroupSummary, RunNodeGroupSpec},
    observed::index::{
        node_block::{Kind, NodeBlock},
        shared::{Shared, own},
    },
};
use alloc::vec::Vec;
use reconciler_node::record::node::NodeRecord;

/// The number of blocks per branch.
const WIDTH: usize = NodeBlock::WIDTH;

type Branch = Vec<Option<Shared<NodeBlock>>>;

/// The records of a group by index.
#[derive(Clone, Debug, Default)]
pub struct Fleet {
    branches: Vec<Shared<Branch>>,
    len: usize,
    /// One past the highest index that has a record.
    end: usize,
    /// How many records are settled and of `kind`. If all are, a pass need not read any.
    settled: usize,
    kind: Option<Kind>,
}

struct Position {
    branch: usize,
    block: usize,
    at: usize,
}

const fn position(index: u32) -> Position {
    let index = index as usize;
    Position { branch: index / (WIDTH * WIDTH), block: (index / WIDTH) % WIDTH, at: index % WIDTH }
}

impl Fleet {
    /// The number of indices per block.
    #[doc(hidden)]
    pub const BLOCK_LEN: u32 = 64;

    /// The number of records.
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Whether there are no records.
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The record of slot `index`.
    #[inline]
    pub fn get(&self, index: u32) -> Option<&Shared<NodeRecord>> {
        let p = position(index);
        self.branches.get(p.branch)?.get(p.block)?.as_ref()?.get(p.at)
    }

    /// All records in index order.
    pub fn iter(&self) -> impl Iterator<Item = &Shared<NodeRecord>> {
        self.branches
            .iter()
            .flat_map(|branch| branch.iter().flatten())
            .flat_map(|block| block.records())
    }

    /// Every block of records with its first index.
    #[doc(hidden)]
    pub fn blocks(&self) -> impl Iterator<Item = (u32, &NodeBlock)> {
        self.branches.iter().enumerate().flat_map(|(at, branch)| {
            let first = at.saturating_mul(WIDTH.saturating_mul(WIDTH));
            branch.iter().enumerate().filter_map(move |(n, block)| {
                let first = first.saturating_add(n.saturating_mul(WIDTH));
                Some((u32::try_from(first).ok()?, block.as_deref()?))
            })
        })
    }

    /// Whether exactly the desired slots have records, all settled as `wanted` declares.
    #[inline]
    pub(crate) fn is_settled_as(&self, wanted: &RunNodeGroupSpec) -> bool {
        let count = wanted.count as usize;
        let dense = self.len == count && self.end == count;
        dense && self.settled == count && self.kind.as_ref().is_some_and(|kind| kind.is_as(wanted))
    }

    /// The summary of the records, if their indices have no gaps and all are settled and of one
    /// kind.
    pub(crate) fn summary(&self) -> Option<GroupSummary> {
        if self.settled != self.len || self.len != self.end {
            return None;
        }
        Some(self.kind.as_ref()?.summary(self.len))
    }

    fn find_end(&self) -> usize {
        let last = |branch: &Shared<Branch>| Some((branch.len(), branch.last()?.as_ref()?.end()));
        let Some((blocks, end)) = self.branches.last().and_then(last) else { return 0 };
        let before = self.branches.len().saturating_sub(1).saturating_mul(WIDTH);
        let blocks = before.saturating_add(blocks.saturating_sub(1));
        blocks.saturating_mul(WIDTH).saturating_add(end)
    }

    /// Every record from the highest index down.
    pub(crate) fn iter_down(&self) -> impl Iterator<Item = &Shared<NodeRecord>> {
        let branches = self.branches.iter().rev();
        let blocks = branches.flat_map(|branch| branch.iter().rev().flatten());
        blocks.flat_map(|block| block.records_down())
    }

    /// The records from `index` on. Earlier blocks are skipped.
    pub fn iter_from(&self, index: u32) -> impl Iterator<Item = &Shared<NodeRecord>> {
        let p = position(index);
        let first = if (index as usize) < self.end { p.branch } else { self.branches.len() };
        let branches = self.branches.iter().enumerate().skip(first);
        let blocks = branches.flat_map(move |(at, branch)| {
            let from = if at == p.branch { p.block } else { 0 };
            branch.iter().skip(from).flatten()
        });
        blocks.flat_map(|block| block.records()).filter(move |r| r.slot.index >= index)
    }

    /// Inserts or replaces a record.
    pub(crate) fn put(&mut self, index: u32, record: Shared<NodeRecord>) {
        let p = position(index);
        while self.branches.len() <= p.branch {
            self.branches.push(Shared::default());
        }
        let Some(branch) = self.branches.get_mut(p.branch).and_then(own) else { return };
        while branch.len() <= p.block {
            branch.push(None);
        }
        let Some(block) = branch.get_mut(p.block) else { return };
        let block = Shared::make_mut(block.get_or_insert_default());
        let before = settled_of(block, self.kind.as_ref());
        self.len = self.len.saturating_add(usize::from(block.put(p.at, record)));
        self.end = self.end.max((index as usize).saturating_add(1));
        let after = settled_of(block, self.kind.as_ref());
        let kind = new_kind(block, self.settled.saturating_sub(before).saturating_add(after));
        self.count(before, after, kind);
    }

    pub(crate) fn change<T>(
        &mut self,
        index: u32,
        change: impl FnOnce(&mut NodeRecord) -> T,
    ) -> Option<T> {
        let p = position(index);
        let branch = own(self.branches.get_mut(p.branch)?)?;
        let block = own(branch.get_mut(p.block)?.as_mut()?)?;
        let before = settled_of(block, self.kind.as_ref());
        let changed = block.change(p.at, change);
        if before == 0 && block.kind().is_none() {
            return changed;
        }
        let after = settled_of(block, self.kind.as_ref());
        let kind = new_kind(block, self.settled.saturating_sub(before).saturating_add(after));
        self.count(before, after, kind);
        changed
    }

    /// Removes a record, and drops blocks and branches that become empty.
    pub(crate) fn take(&mut self, index: u32) -> Option<Shared<NodeRecord>> {
        let p = position(index);
        self.get(index)?;
        let branch = own(self.branches.get_mut(p.branch)?)?;
        let slot = branch.get_mut(p.block)?;
        let block = own(slot.as_mut()?)?;
        let before = settled_of(block, self.kind.as_ref());
        let taken = block.take(p.at);
        let after = settled_of(block, self.kind.as_ref());
        let kind = new_kind(block, self.settled.saturating_sub(before).saturating_add(after));
        if block.is_empty() {
            *slot = None;
        }
        while branch.last().is_some_and(Option::is_none) {
            branch.pop();
        }
        while self.branches.last().is_some_and(|b| b.is_empty()) {
            self.branches.pop();
        }
        self.len = self.len.saturating_sub(1);
        if self.end == (index as usize).saturating_add(1) {
            self.end = self.find_end();
        }
        self.count(before, after, kind);
        taken
    }

    /// Updates the number of settled records after that of one block went from `before` to `after`.
    #[inline]
    fn count(&mut self, before: usize, after: usize, kind: Option<Kind>) {
        self.settled = self.settled.saturating_sub(before).saturating_add(after);
        if let Some(kind) = kind {
            self.recount(kind);
        }
    }

    #[cold]
    fn recount(&mut self, kind: Kind) {
        self.settled = self.blocks().map(|(_, block)| block.settled_of(&kind)).sum();
        self.kind = Some(kind);
    }
}

/// The kind to count from now on, if no record of the previous kind is `left`.
fn new_kind(block: &NodeBlock, left: usize) -> Option<Kind> {
    if left == 0 { block.kind().cloned() } else { None }
}

fn settled_of(block: &NodeBlock, kind: Option<&Kind>) -> usize {
    kind.map_or(0, |kind| block.settled_of(kind))
}
