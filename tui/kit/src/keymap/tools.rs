//! The default keys for logs, shells, the editor, and restarting, stopping and starting nodes.
//!
//! Unlike those in the main table, a default here is dropped if the user has bound its key to
//! another action.

use super::{
    intent::{Intent, Log, Scope as S, Verb, View},
    table::{Binding, bind},
};
use crate::key::Key::Char;

const fn log(action: Log) -> Intent {
    Intent::View(View::Log(action))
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
    bind(S::Nodes, &[Char('H')], "H", Intent::View(View::Releases), "list the releases", ""),
    bind(S::Nodes, &[Char('B')], "B", edit(Verb::Rollback), "roll back the last deploy", ""),
    bind(S::Nodes, &[Char('O')], "O", Intent::View(View::Jobs), "show jobs and their outputs", ""),
    bind(S::Logs, &[Char('d')], "d", log(Log::Json), "toggle raw JSON lines", ""),
    bind(S::Logs, &[Char('T')], "T", log(Log::Times), "toggle timestamps", ""),
    bind(S::Logs, &[Char('J')], "J K", log(Log::Below), "next / previous node or group", ""),
    bind(S::Logs, &[Char('K')], "", log(Log::Above), "", ""),
    bind(S::Logs, &[Char('<')], "< >", log(Log::Left), "scroll left / right", ""),
    bind(S::Logs, &[Char('>')], "", log(Log::Right), "", ""),
];
