//! A list cursor that tracks its selection by id, so that it stays on the same item when rows move.

/// The selection and the scroll position of one list.
#[derive(Clone, Debug)]
pub struct Cursor<Id> {
    selected: Option<Id>,
    at: usize,
    top: usize,
    follows: bool,
}

/// A view of a list's current contents.
pub struct Items<Find, Name> {
    pub len: usize,
    /// The number of visible rows.
    pub height: usize,
    /// Maps an id to its index.
    pub find: Find,
    /// Maps an index to its id.
    pub name: Name,
}

impl<Id> Default for Cursor<Id> {
    /// Creates a cursor that selects the first item and then tracks it.
    fn default() -> Self {
        Self { selected: None, at: 0, top: 0, follows: false }
    }
}

impl<Id: Clone + PartialEq> Cursor<Id> {
    /// Creates a cursor that stays at the top of the list until the user moves it.
    pub(crate) const fn following() -> Self {
        Self { selected: None, at: 0, top: 0, follows: true }
    }

    /// The selected id, or `None` if the list is empty or the cursor follows the top.
    pub const fn selected(&self) -> Option<&Id> {
        self.selected.as_ref()
    }

    pub const fn at(&self) -> usize {
        self.at
    }

    /// The index of the first visible row.
    pub const fn top(&self) -> usize {
        self.top
    }

    /// True while the cursor follows the newest item.
    pub const fn is_following(&self) -> bool {
        self.follows && self.selected.is_none()
    }

    /// Finds the selection in a changed list. If it was removed, selects its neighbour.
    pub fn sync<F, N>(&mut self, items: &Items<F, N>)
    where
        F: Fn(&Id) -> Option<usize>,
        N: Fn(usize) -> Option<Id>,
    {
        match self.selected.as_ref().and_then(&items.find) {
            // The row may now have another id, as when a group has shrunk to one node.
            Some(at) => (self.at, self.selected) = (at, (items.name)(at)),
            None if self.is_following() => self.at = 0,
            None => {
                self.at = self.at.min(items.len.saturating_sub(1));
                self.selected = (items.name)(self.at);
            }
        }
        self.scroll(items.len, items.height);
    }

    /// Selects index `to`, clamped to the list.
    pub fn go<F, N>(&mut self, to: usize, items: &Items<F, N>)
    where
        F: Fn(&Id) -> Option<usize>,
        N: Fn(usize) -> Option<Id>,
    {
        self.at = to.min(items.len.saturating_sub(1));
        self.selected = if self.follows && self.at == 0 { None } else { (items.name)(self.at) };
        self.scroll(items.len, items.height);
    }

    /// Selects `id`. Its index is found by the next [`Self::sync`].
    pub fn pick(&mut self, id: Id) {
        self.selected = Some(id);
    }

    fn scroll(&mut self, len: usize, height: usize) {
        let height = height.max(1);
        self.top = self.top.min(self.at).min(len.saturating_sub(height));
        let below = self.at.saturating_add(1).saturating_sub(height);
        self.top = self.top.max(below);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sync(cursor: &mut Cursor<u32>, list: &[u32]) {
        cursor.sync(&Items {
            len: list.len(),
            height: 3,
            find: |id: &u32| list.iter().position(|other| other == id),
            name: |at: usize| list.get(at).copied(),
        });
    }

    #[test]
    fn the_selection_moves_with_its_row() {
        let mut cursor = Cursor::default();
        sync(&mut cursor, &[1, 2, 3]);
        cursor.pick(3);
        sync(&mut cursor, &[9, 8, 7, 6, 3]);
        assert_eq!((cursor.selected(), cursor.at(), cursor.top()), (Some(&3), 4, 2));
    }

    #[test]
    fn removing_the_selection_selects_its_neighbour() {
        let mut cursor = Cursor::default();
        cursor.pick(2);
        sync(&mut cursor, &[1, 2, 3]);
        sync(&mut cursor, &[1, 3]);
        assert_eq!(cursor.selected(), Some(&3));
        sync(&mut cursor, &[1]);
        assert_eq!(cursor.selected(), Some(&1));
        sync(&mut cursor, &[]);
        assert_eq!((cursor.selected(), cursor.at(), cursor.top()), (None, 0, 0));
    }

    #[test]
    fn a_following_cursor_stays_with_the_newest() {
        let mut cursor = Cursor::following();
        sync(&mut cursor, &[1]);
        sync(&mut cursor, &[2, 1]);
        assert!(cursor.is_following());
        assert_eq!(cursor.at(), 0);
    }
}
