//! The default keys for logs, tabs, shells, the editor, and restarting, stopping and starting nodes.
//!
//! Unlike those in the main table, a default here is dropped if the user has bound its key to
//! another action.

use super::{
    intent::{Intent, Log, Scope as S, Verb, View},
    table::{Binding, bind},
};
use crate::{key::Key::Char, style::layout::Tab};

const fn log(action: Log) -> Intent {
    Intent::View(View::Log(action))
}

const fn tab(tab: Tab) -> Intent {
    Intent::View(View::Tab(tab))
}

const fn edit(verb: Verb) -> Intent {
    Intent::Edit(verb)
}

pub(super) static TOOLS: &[Binding] = &[
    bind(S::Tools, &[Char('L')], "L", log(Log::Focus), "go to the logs, and back"),
    bind(S::Tools, &[Char('E')], "E", edit(Verb::File), "edit the file and see its plan"),
    bind(S::Nodes, &[Char('D')], "D", edit(Verb::Load), "load edits that are not running yet"),
    bind(S::Nodes, &[Char('i')], "i", edit(Verb::Attach), "attach to the node"),
    bind(S::Nodes, &[Char('!')], "!", edit(Verb::Shell), "open a shell in the node"),
    bind(S::Nodes, &[Char('r')], "r", edit(Verb::Restart), "restart the node or group"),
    bind(S::Nodes, &[Char('X')], "X", edit(Verb::Stop), "stop the node or group"),
    bind(S::Nodes, &[Char('A')], "A", edit(Verb::Start), "start the node or group"),
    bind(S::Nodes, &[Char('F')], "F", log(Log::FullScreen), "toggle full-screen logs"),
    bind(S::Nodes, &[Char('P')], "P", log(Log::Previous), "toggle logs of previous attempts"),
    bind(S::Nodes, &[Char('a')], "a", log(Log::All), "toggle logs of all groups"),
    bind(
        S::Nodes,
        &[Char('B')],
        "B",
        edit(Verb::Rollback),
        "roll back the last deploy, or the selected row",
    ),
    bind(S::Tables, &[Char('2')], "2", tab(Tab::Services), "services and their traffic"),
    bind(S::Tables, &[Char('3')], "3", tab(Tab::Hosts), "hosts"),
    bind(S::Tables, &[Char('4'), Char('8')], "4", tab(Tab::Volumes), "volumes and their backups"),
    bind(S::Tables, &[Char('5'), Char('9')], "5", tab(Tab::Jobs), "jobs; r runs one now"),
    bind(S::Nodes, &[Char('O')], "", Intent::View(View::Alias("jobs", Tab::Jobs)), ""),
    bind(S::Tables, &[Char('6'), Char('H')], "6", tab(Tab::Releases), "releases"),
    bind(S::Tables, &[], "", Intent::View(View::Alias("list-problems", Tab::Problems)), ""),
    bind(S::Rows, &[Char('d')], "d", edit(Verb::Drain), "move the nodes off the host"),
    bind(S::Rows, &[Char('u')], "u", edit(Verb::Uncordon), "place nodes on the host again"),
    bind(S::Rows, &[Char('b')], "b", edit(Verb::BackUp), "back up the volume now"),
    bind(S::Logs, &[Char('d')], "d", log(Log::Json), "toggle raw JSON lines"),
    bind(S::Logs, &[Char('T')], "T", log(Log::Times), "toggle timestamps"),
    bind(S::Logs, &[Char('J')], "J K", log(Log::Below), "next / previous node or group"),
    bind(S::Logs, &[Char('K')], "", log(Log::Above), ""),
    bind(S::Logs, &[Char('<')], "< >", log(Log::Left), "scroll left / right"),
    bind(S::Logs, &[Char('>')], "", log(Log::Right), ""),
];
