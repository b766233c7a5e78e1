//! Keeps each pane's cursor in step with its list.

use driver_protocol::RunView;
use reconciler_core::id::{GroupId, PassNumber};
use tui_kit::style::{layout, layout::Pane};

use super::{
    HoldId, Model,
    cursor::{Cursor, Items},
    rows::RowId,
    table::Item,
};

impl Model {
    /// Updates every cursor. Call this after the rows or the screen size change.
    #[doc(hidden)]
    pub fn sync_cursors(&mut self) {
        for pane in Pane::ALL {
            self.move_cursor(pane, None);
        }
        self.move_table_cursor(None);
    }

    /// Moves the cursor of the open table, or else that of the focused pane, to index `to`.
    #[doc(hidden)]
    pub fn move_focus(&mut self, to: usize) {
        if self.table.is_some() {
            self.move_table_cursor(Some(to));
        } else {
            self.move_cursor(self.pane, Some(to));
        }
    }

    fn move_table_cursor(&mut self, to: Option<usize>) {
        let Some(table) = self.table else { return };
        let all = self.items(table);
        let items = Items {
            len: all.len(),
            height: self.layout().table_height(),
            find: |id: &Item| all.iter().position(|item| item == id),
            name: |at: usize| all.get(at).cloned(),
        };
        move_to(&mut self.table_cursor, to, &items);
    }

    /// Moves a pane's cursor to index `to`, or with `None` finds its current selection again.
    ///
    /// Selecting a node selects its group, and moving to a group selects its row in the fleet.
    #[doc(hidden)]
    pub fn move_cursor(&mut self, pane: Pane, to: Option<usize>) {
        self.move_one_cursor(pane, to);
        if pane != self.pane {
            return;
        }
        if pane == Pane::Fleet
            && let Some(row) = self.fleet.selected()
        {
            self.groups.pick(row.group().clone());
            self.move_one_cursor(Pane::Groups, None);
        } else if pane == Pane::Groups
            && to.is_some()
            && let Some(row) = self.first_row_of_selected_group()
        {
            self.move_one_cursor(Pane::Fleet, Some(row));
        }
    }

    /// The group's heading in the fleet table, or its first node if the table has no headings.
    fn first_row_of_selected_group(&self) -> Option<usize> {
        self.rows.first_of(self.shown.as_deref()?, self.groups.selected()?)
    }

    fn move_one_cursor(&mut self, pane: Pane, to: Option<usize>) {
        let Some(view) = self.shown.clone() else { return };
        let height = self.list_height(pane);
        match pane {
            Pane::Groups => move_to(
                &mut self.groups,
                to,
                &Items {
                    len: view.groups.len(),
                    height,
                    find: |id: &GroupId| view.groups.iter().position(|group| group.group == *id),
                    name: |at: usize| view.groups.get(at).map(|group| group.group.clone()),
                },
            ),
            Pane::Fleet => move_to(
                &mut self.fleet,
                to,
                &Items {
                    len: self.rows.len(),
                    height,
                    find: |id: &RowId| self.rows.find(&view, id),
                    name: |at: usize| self.rows.id(&view, at),
                },
            ),
            Pane::Passes => move_to(
                &mut self.passes,
                to,
                &Items {
                    len: view.passes.len(),
                    height,
                    find: |id: &PassNumber| view.passes.iter().position(|pass| pass.pass == *id),
                    name: |at: usize| view.passes.get(at).map(|pass| pass.pass),
                },
            ),
            Pane::Events => move_to(
                &mut self.events,
                to,
                &Items {
                    len: view.events.len(),
                    height,
                    find: |id: &u64| view.events.iter().position(|event| event.seq == *id),
                    name: |at: usize| view.events.get(at).map(|event| event.seq),
                },
            ),
            Pane::Holds => move_to(
                &mut self.holds,
                to,
                &Items {
                    len: view.holds.len(),
                    height,
                    find: |id: &HoldId| {
                        view.holds.iter().position(|hold| hold.subject == id.0 && hold.code == id.1)
                    },
                    name: |at: usize| {
                        view.holds.get(at).map(|hold| (hold.subject.clone(), hold.code))
                    },
                },
            ),
        }
    }

    /// The number of visible rows in a pane's list.
    #[doc(hidden)]
    pub fn list_height(&self, pane: Pane) -> usize {
        let layout = self.layout();
        if pane == Pane::Fleet && self.overview {
            let inside = layout.pane(pane, self.pane).map(|frame| layout.inside(frame));
            return usize::from(layout::overview(inside.unwrap_or_default()).0.height)
                .saturating_sub(1);
        }
        layout.list_height(pane, self.pane)
    }

    /// The first visible row and the length of a pane's list.
    #[doc(hidden)]
    pub fn extent(&self, pane: Pane) -> (usize, usize) {
        let count = |of: fn(&RunView) -> usize| self.shown.as_deref().map_or(0, of);
        match pane {
            Pane::Groups => (self.groups.top(), count(|view| view.groups.len())),
            Pane::Fleet => (self.fleet.top(), self.rows.len()),
            Pane::Passes => (self.passes.top(), count(|view| view.passes.len())),
            Pane::Events => (self.events.top(), count(|view| view.events.len())),
            Pane::Holds => (self.holds.top(), count(|view| view.holds.len())),
        }
    }

    /// The cursor index and the length of the focused list.
    #[doc(hidden)]
    pub fn focus_position(&self) -> (usize, usize) {
        if let Some(table) = self.table {
            return (self.table_cursor.at(), self.items(table).len());
        }
        let at = match self.pane {
            Pane::Groups => self.groups.at(),
            Pane::Fleet => self.fleet.at(),
            Pane::Passes => self.passes.at(),
            Pane::Events => self.events.at(),
            Pane::Holds => self.holds.at(),
        };
        (at, self.extent(self.pane).1)
    }
}

fn move_to<Id, F, N>(cursor: &mut Cursor<Id>, to: Option<usize>, items: &Items<F, N>)
where
    Id: Clone + PartialEq,
    F: Fn(&Id) -> Option<usize>,
    N: Fn(usize) -> Option<Id>,
{
    match to {
        Some(to) => cursor.go(to, items),
        None => cursor.sync(items),
    }
}
