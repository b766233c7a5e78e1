//! The actions that keys can be bound to, and the contexts in which bindings apply.

use crate::style::layout::Tab;

/// The action that a key is bound to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// Moves the cursor or scrolls.
    Move(Move),
    /// Changes the view.
    View(View),
    /// Edits the draft or starts a change.
    Edit(Verb),
    /// Responds to a prompt.
    Response(Response),
    /// Edits a text field.
    Text(Typing),
    /// Works in every context.
    App(App),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    Up,
    Down,
    PageUp,
    PageDown,
    HalfUp,
    HalfDown,
    First,
    Last,
}

/// An action that changes only the view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum View {
    Tab(Tab),
    /// Opens a tab under another name that settings files and `:` commands may use.
    Alias(&'static str, Tab),
    NextTab,
    PreviousTab,
    /// Opens the selected item.
    Open,
    Filter,
    /// Toggles showing only nodes with problems.
    Problems,
    /// Freezes or unfreezes the view.
    Pause,
    /// Shows the previous pass.
    Backward,
    /// Shows the next pass.
    Forward,
    Sort,
    Reverse,
    /// Toggles the per-group overview.
    Overview,
    Command,
    Copy,
    /// Reconnects to the driver immediately.
    Reconnect,
    /// Saves the current view to files.
    Save,
    /// Toggles following the newest entry.
    Follow,
    /// Selects the next node that matches the filter.
    NextMatch,
    /// Selects the previous match.
    PreviousMatch,
    /// Toggles the full text of the selected event.
    Wrap,
    /// Toggles between local time and UTC.
    Zone,
    /// Toggles mouse capture.
    Mouse,
    /// Toggles between a node's details and its raw record.
    Raw,
    /// Toggles frame statistics.
    Perf,
    Log(Log),
    Help,
    Quit,
}

/// An action of the log pane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Log {
    /// Gives the pane focus, or leaves it.
    Focus,
    FullScreen,
    /// Toggles between the current attempt and earlier ones.
    Previous,
    Times,
    /// Toggles between the selection and all groups.
    All,
    /// Toggles between formatted and raw JSON lines.
    Json,
    /// Selects the next node or group.
    Below,
    Above,
    Left,
    Right,
}

/// An action that edits the draft or leads to a change of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    /// Adds this number to the count.
    Adjust(i32),
    /// Prompts for a count.
    Count,
    Undo,
    Discard,
    /// Shows the plan for the draft.
    Preview,
    /// Inspects the selected hold and offers to release it.
    Release,
    /// Lists the open operations.
    Recover,
    /// Writes the live counts to the cluster file.
    WriteBack,
    /// Shows the plan that removes all nodes.
    Down,
    /// Shows the plan that restarts the selection.
    Restart,
    Stop,
    Start,
    /// Opens a shell in the selection.
    Shell,
    /// Connects to the terminal of the selection.
    Attach,
    /// Shows the plan that loads the edits of the working copy.
    Load,
    /// Opens the cluster file in an editor.
    File,
    /// Shows the plan that undoes the last deploy.
    Rollback,
    /// Shows the plan that moves the nodes off the selected host.
    Drain,
    Uncordon,
    /// Asks whether to back up the selected volume.
    BackUp,
}

/// A response to a prompt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Response {
    Apply,
    Yes,
    /// Enter: submits the text, or confirms what the screen shows. The two above do the same.
    Accept,
    /// Does nothing. Settings files may name it.
    Switch,
    Replan,
    /// Cancels or closes.
    Back,
}

impl Response {
    pub const fn confirms(self) -> bool {
        matches!(self, Self::Apply | Self::Yes | Self::Accept)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Typing {
    Char(char),
    /// Deletes the last character.
    Erase,
    /// Clears the field.
    Clear,
    /// Completes the command.
    Complete,
}

/// An action that is available in every context.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum App {
    Redraw,
    Suspend,
    /// Quits if pressed twice.
    Interrupt,
}

/// A set of bindings that are active together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The logs and the editor, which can be opened from all panes and from details.
    Tools,
    /// The panes in which a node or group is selected.
    Nodes,
    /// The keys that open a table.
    Tables,
    /// The actions on a row of a table.
    Rows,
    /// The log pane.
    Logs,
    /// The keys that edit a count.
    Counts,
    /// The actions on a hold among the problems.
    Holds,
    /// All tabs.
    Browse,
    /// A plan or release that is confirmed with one key.
    Prompt,
    /// A plan that is confirmed by typing a name.
    Typed,
    /// The progress or result of a request.
    Answer,
    /// The help screen and detail popups.
    Reading,
    /// The list of open operations.
    Choice,
    /// The prompts to write counts to the cluster file, and to back up a volume.
    Asked,
    /// The prompt to quit.
    Quit,
    /// A text field in the footer.
    Entry,
    /// Vi-style movement keys.
    Letters,
    /// Arrow and paging keys.
    Scroll,
    Always,
}

impl Scope {
    pub const ALL: [Self; 19] = [
        Self::Tools,
        Self::Nodes,
        Self::Tables,
        Self::Rows,
        Self::Logs,
        Self::Counts,
        Self::Holds,
        Self::Browse,
        Self::Letters,
        Self::Scroll,
        Self::Prompt,
        Self::Typed,
        Self::Answer,
        Self::Entry,
        Self::Reading,
        Self::Choice,
        Self::Asked,
        Self::Quit,
        Self::Always,
    ];

    /// The scope's name in the key binding settings.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Tools => "tools",
            // Release 0.1.3 has two of the tables there.
            Self::Nodes | Self::Tables => "nodes",
            Self::Rows => "rows",
            Self::Logs => "logs",
            Self::Counts => "counts",
            Self::Holds => "holds",
            Self::Browse => "panes",
            Self::Prompt => "prompt",
            Self::Typed => "typed",
            Self::Answer => "answer",
            Self::Reading => "reading",
            Self::Choice => "choice",
            Self::Asked => "asked",
            Self::Quit => "leaving",
            Self::Entry => "entry",
            Self::Letters => "letters",
            Self::Scroll => "scroll",
            Self::Always => "always",
        }
    }

    /// The scope's heading in the help screen.
    pub const fn title(self) -> &'static str {
        match self {
            Self::Tools | Self::Nodes => "Nodes and the file",
            Self::Tables | Self::Rows => "Other tabs",
            Self::Logs => "Logs",
            Self::Counts => "Counts",
            Self::Holds => "Holds, among the problems",
            Self::Browse => "Every tab",
            Self::Prompt => "Confirming a plan",
            Self::Typed => "Confirming by name",
            Self::Answer => "Plan results",
            Self::Reading => "Help and details",
            Self::Choice => "Open operations",
            Self::Asked => "Saving counts, or backing up",
            Self::Quit => "Quitting",
            Self::Entry => "Typing",
            Self::Letters | Self::Scroll => "Navigation",
            Self::Always => "Global",
        }
    }
}

/// The part of the screen that has keyboard focus. Variants match the [`Scope`] of the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Context {
    Nodes,
    Events,
    Problems,
    /// Any other tab.
    Table,
    Logs,
    Entry,
    Prompt,
    Typed,
    Answer,
    Reading,
    Choice,
    Asked,
    Quit,
}

impl Context {
    pub(crate) const ALL: [Self; 13] = [
        Self::Table,
        Self::Logs,
        Self::Nodes,
        Self::Events,
        Self::Problems,
        Self::Entry,
        Self::Prompt,
        Self::Typed,
        Self::Answer,
        Self::Reading,
        Self::Choice,
        Self::Asked,
        Self::Quit,
    ];

    /// The scopes that are active in this context, most specific first.
    #[doc(hidden)]
    pub const fn scopes(self) -> &'static [Scope] {
        use Scope::{
            Always, Answer, Asked, Browse, Choice, Counts, Entry, Holds, Letters, Logs, Nodes,
            Prompt, Quit, Reading, Rows, Scroll, Tables, Tools, Typed,
        };
        match self {
            Self::Nodes => &[Tools, Nodes, Counts, Browse, Tables, Letters, Scroll, Always],
            Self::Table => &[Rows, Tables, Tools, Nodes, Browse, Letters, Scroll, Always],
            Self::Logs => &[Logs, Tools, Nodes, Browse, Tables, Letters, Scroll, Always],
            Self::Events => &[Tools, Browse, Tables, Letters, Scroll, Always],
            Self::Problems => &[Holds, Tools, Browse, Tables, Letters, Scroll, Always],
            Self::Entry => &[Entry, Always],
            Self::Prompt => &[Prompt, Letters, Scroll, Always],
            Self::Typed => &[Typed, Scroll, Always],
            Self::Answer => &[Answer, Letters, Scroll, Always],
            Self::Reading => &[Reading, Tools, Letters, Scroll, Always],
            Self::Choice => &[Choice, Letters, Scroll, Always],
            Self::Asked => &[Asked, Always],
            Self::Quit => &[Quit, Always],
        }
    }

    /// True if a tab or the logs have focus.
    pub const fn is_browsing(self) -> bool {
        matches!(self, Self::Nodes | Self::Events | Self::Problems | Self::Table | Self::Logs)
    }

    /// The scopes that get the keys which [`Self::scopes`] leave free, so they cannot conflict.
    pub(crate) const fn fallbacks(self) -> &'static [Scope] {
        if self.is_browsing() { &[Scope::Nodes, Scope::Counts] } else { &[] }
    }

    /// True if printable characters are typed into a field.
    pub const fn takes_text(self) -> bool {
        matches!(self, Self::Entry | Self::Typed)
    }
}
