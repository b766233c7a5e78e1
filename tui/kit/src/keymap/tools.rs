//! The default keys for logs, tables, shells, the editor, and restarting, stopping and starting nodes.
//!
//! Unlike those in the main table, a default here is dropped if the user has bound its key to
//! another action.

use super::{
    intent::{Intent, Log, Scope as S, Verb, View},
    table::{Binding, bind},
};
use crate::{key::Key::Char, style::layout::Table};

const fn log(action: Log) -> Intent {
    Intent::View(View::Log(action))
}

const fn table(table: Table) -> Intent {
    Intent::View(View::Table(table))
}

const fn edit(verb: Verb) -> Intent {
    Intent::Edit(verb)
}

pub(super) static TOOLS: &[Binding] = &[
    bind(S::Tools, &[Char('L')], "L", log(Log::Focus), "go to the logs, and back", "logs"),
    bind(S::Tools, &[Char('E')], "E", edit(Verb::File), "edit the file and see its plan", "edit"),
    bind(S::Nodes, &[Char('D')], "D", edit(Verb::Load), "load edits that are not running yet", ""),
    bind(S::Nodes, &[Char('i')], "i", edit(Verb::Attach), "attach to the node", "attach"),
    bind(S::Nodes, &[Char('!')], "!", edit(Verb::Shell), "open a shell in the node", "shell"),
    bind(S::Nodes, &[Char('r')], "r", edit(Verb::Restart), "restart the node or group", "restart"),
    bind(S::Nodes, &[Char('X')], "X", edit(Verb::Stop), "stop the node or group", "stop"),
    bind(S::Nodes, &[Char('A')], "A", edit(Verb::Start), "start the node or group", "start"),
    bind(S::Nodes, &[Char('F')], "F", log(Log::FullScreen), "toggle full-screen logs", ""),
    bind(S::Nodes, &[Char('P')], "P", log(Log::Previous), "toggle logs of previous attempts", ""),
    bind(S::Nodes, &[Char('a')], "a", log(Log::All), "toggle logs of all groups", ""),
    bind(S::Nodes, &[Char('O')], "O", Intent::View(View::Jobs), "show jobs and their outputs", ""),
    bind(
        S::Nodes,
        &[Char('B')],
        "B",
        edit(Verb::Rollback),
        "roll back the last deploy, or the selected row",
        "",
    ),
    bind(S::Tables, &[Char('6')], "6", table(Table::Services), "services and their traffic", ""),
    bind(S::Tables, &[Char('7')], "7", table(Table::Hosts), "hosts", ""),
    bind(S::Tables, &[Char('8')], "8", table(Table::Volumes), "volumes and their backups", ""),
    bind(S::Tables, &[Char('9')], "9", table(Table::Jobs), "jobs; r runs one now", ""),
    bind(
        S::Tables,
        &[Char('H')],
        "H",
        table(Table::Releases),
        "releases; Enter goes back to one",
        "",
    ),
    bind(S::Tables, &[Char('0')], "0", table(Table::Problems), "all problems", ""),
    bind(S::Rows, &[Char('d')], "d", edit(Verb::Drain), "move the nodes off the host", ""),
    bind(S::Rows, &[Char('u')], "u", edit(Verb::Uncordon), "place nodes on the host again", ""),
    bind(S::Rows, &[Char('b')], "b", edit(Verb::BackUp), "back up the volume now", ""),
    bind(S::Logs, &[Char('d')], "d", log(Log::Json), "toggle raw JSON lines", ""),
    bind(S::Logs, &[Char('T')], "T", log(Log::Times), "toggle timestamps", ""),
    bind(S::Logs, &[Char('J')], "J K", log(Log::Below), "next / previous node or group", ""),
    bind(S::Logs, &[Char('K')], "", log(Log::Above), "", ""),
    bind(S::Logs, &[Char('<')], "< >", log(Log::Left), "scroll left / right", ""),
    bind(S::Logs, &[Char('>')], "", log(Log::Right), "", ""),
];
