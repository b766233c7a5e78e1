//! The draft: group counts that the user has edited but not applied.
//!
//! The driver sees a draft only as part of a plan request.

use std::collections::BTreeMap;

use driver_protocol::{Edit, RunView};
use reconciler_core::{id::GroupId, limits::GROUP_COUNT_MAX, tree::CollectTree as _};

const UNDO_MAX: usize = 200;

#[derive(Clone, Debug, Default)]
pub struct Draft {
    entries: BTreeMap<GroupId, u32>,
    undo: Vec<(GroupId, Option<u32>)>,
}

impl Draft {
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn get(&self, group: &GroupId) -> Option<u32> {
        self.entries.get(group).copied()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&GroupId, u32)> {
        self.entries.iter().map(|(group, entry)| (group, *entry))
    }

    /// Sets the count of a group. Setting it to the `live` count removes the edit.
    pub fn set(&mut self, group: &GroupId, live: u32, want: u32) {
        let before = self.get(group);
        let want = want.min(GROUP_COUNT_MAX);
        let after = (want != live).then_some(want);
        if before == after {
            return;
        }
        if self.undo.len() >= UNDO_MAX {
            self.undo.remove(0);
        }
        self.undo.push((group.clone(), before));
        self.put(group.clone(), after);
    }

    /// Adds `by` to the count of a group.
    pub fn adjust(&mut self, group: &GroupId, live: u32, by: i32) {
        let now = self.get(group).unwrap_or(live);
        self.set(group, live, now.saturating_add_signed(by));
    }

    /// Undoes the last edit. Returns false if there is none.
    pub fn undo(&mut self) -> bool {
        let Some((group, before)) = self.undo.pop() else { return false };
        self.put(group, before);
        true
    }

    pub fn clear(&mut self) {
        self.entries.clear();
        self.undo.clear();
    }

    fn put(&mut self, group: GroupId, entry: Option<u32>) {
        match entry {
            Some(entry) => drop(self.entries.insert(group, entry)),
            None => drop(self.entries.remove(&group)),
        }
    }

    /// Drops edits that match the live count or whose group was removed. Returns the removed
    /// groups.
    pub fn follow(&mut self, view: &RunView) -> Vec<GroupId> {
        if self.entries.is_empty() {
            return Vec::new();
        }
        let live: BTreeMap<&GroupId, u32> =
            view.groups.iter().map(|group| (&group.group, group.want)).collect_tree();
        self.entries.retain(|group, want| live.get(group) != Some(want));
        let gone = self.entries.keys().filter(|group| !live.contains_key(group)).cloned().collect();
        self.entries.retain(|group, _| live.contains_key(group));
        gone
    }

    /// Removes applied edits, except those changed since they were sent.
    pub fn applied(&mut self, edit: &Edit) {
        let Edit::Counts { counts } = edit else { return };
        self.entries.retain(|group, want| counts.get(group) != Some(want));
        self.undo.clear();
    }

    /// The edit to request a plan for.
    pub fn edit(&self) -> Edit {
        if self.entries.is_empty() {
            return Edit::None;
        }
        Edit::Counts { counts: self.entries.clone() }
    }
}

/// Returns the count, or an error message if it exceeds the limit for a group.
pub fn bounded(count: u64) -> Result<u32, String> {
    let fits = u32::try_from(count).ok().filter(|count| *count <= GROUP_COUNT_MAX);
    fits.ok_or_else(|| format!("a group can have at most {GROUP_COUNT_MAX} nodes, not {count}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn web() -> GroupId {
        "web".parse().unwrap()
    }

    #[test]
    fn an_edit_back_to_the_live_count_is_no_edit() {
        let mut draft = Draft::default();
        draft.adjust(&web(), 3, 1);
        assert_eq!(draft.get(&web()), Some(4));
        draft.adjust(&web(), 3, -1);
        assert!(draft.is_empty());
        assert_eq!(draft.edit(), Edit::None);
    }

    #[test]
    fn undo_reverts_each_edit_then_returns_false() {
        let mut draft = Draft::default();
        draft.adjust(&web(), 3, 10);
        draft.set(&web(), 3, 0);
        assert!(draft.undo());
        assert_eq!(draft.get(&web()), Some(13));
        assert!(draft.undo());
        assert!(draft.is_empty());
        assert!(!draft.undo());
    }

    #[test]
    fn a_count_stays_within_zero_and_the_limit() {
        let mut draft = Draft::default();
        draft.adjust(&web(), 3, -10);
        assert_eq!(draft.get(&web()), Some(0));
        draft.set(&web(), 3, u32::MAX);
        assert_eq!(draft.get(&web()), Some(GROUP_COUNT_MAX));
    }

    #[test]
    fn an_applied_edit_that_was_changed_meanwhile_stays_a_draft() {
        let mut draft = Draft::default();
        draft.set(&web(), 3, 5);
        let sent = draft.edit();
        draft.set(&web(), 3, 6);
        draft.applied(&sent);
        assert_eq!(draft.get(&web()), Some(6));
        draft.applied(&draft.edit());
        assert!(draft.is_empty());
    }
}
