//! Keeps the cursor of the open tab in step with its list.

use driver_protocol::EventView;
use tui_kit::style::layout::Tab;

use super::{
    Model,
    cursor::{Cursor, Items},
    rows::RowId,
    table::Item,
};

/// The cursor and the scroll position in the open tab.
#[derive(Clone, Copy, Debug)]
pub struct Position {
    pub at: usize,
    /// The first visible row.
    pub top: usize,
    pub len: usize,
}

impl Model {
    /// Finds the selection again. Call this after the tab, its rows or the screen size change.
    #[doc(hidden)]
    pub fn sync_cursors(&mut self) {
        self.move_cursor(None);
    }

    /// Moves the cursor of the open tab to index `to`, or with `None` to its current selection.
    #[doc(hidden)]
    pub fn move_cursor(&mut self, to: Option<usize>) {
        let Some(view) = self.shown.clone() else { return };
        let height = self.layout().page;

        if self.tab == Tab::Nodes {
            let rows = Items {
                len: self.rows.len(),
                height,
                find: |id: &RowId| self.rows.find(&view, id),
                name: |at: usize| self.rows.id(&view, at),
            };
            move_to(&mut self.fleet, to, &rows);
        } else if self.tab == Tab::Events {
            let events = Items {
                len: view.events.len(),
                height,
                find: |id: &u64| view.events.iter().position(|event| event.seq == *id),
                name: |at: usize| view.events.get(at).map(|event| event.seq),
            };
            move_to(&mut self.events, to, &events);
        } else {
            let all = self.items();
            let items = Items {
                len: all.len(),
                height,
                find: |id: &Item| all.iter().position(|item| item == id),
                name: |at: usize| all.get(at).cloned(),
            };
            move_to(&mut self.table_cursor, to, &items);
        }
    }

    #[doc(hidden)]
    pub fn position(&self) -> Position {
        if self.tab == Tab::Nodes {
            Position { at: self.fleet.at(), top: self.fleet.top(), len: self.rows.len() }
        } else if self.tab == Tab::Events {
            let len = self.shown.as_ref().map_or(0, |view| view.events.len());
            Position { at: self.events.at(), top: self.events.top(), len }
        } else {
            let cursor = &self.table_cursor;
            Position { at: cursor.at(), top: cursor.top(), len: self.items().len() }
        }
    }

    #[doc(hidden)]
    pub fn selected_event(&self) -> Option<&EventView> {
        self.shown.as_deref()?.events.get(self.events.at())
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
