//! Action names, as used in the key binding settings. A `:` command for the same action has the
//! same name.

use super::intent::{App, Intent, Log, Move, Response, Typing, Verb, View};
use crate::style::layout::Tab;

/// The action's name within its scope.
pub(crate) const fn of(intent: Intent) -> &'static str {
    match intent {
        Intent::Move(by) => of_move(by),
        Intent::View(action) => of_view(action),
        Intent::Edit(verb) => of_verb(verb),
        Intent::Response(response) => of_response(response),
        Intent::Text(Typing::Char(_)) => "type",
        Intent::Text(Typing::Erase) => "erase",
        Intent::Text(Typing::Clear) => "clear",
        Intent::Text(Typing::Complete) => "complete",
        Intent::App(App::Redraw) => "redraw",
        Intent::App(App::Suspend) => "suspend",
        Intent::App(App::Interrupt) => "interrupt",
    }
}

/// True if the action cannot be rebound.
pub(crate) const fn is_fixed(intent: Intent) -> bool {
    matches!(intent, Intent::App(App::Interrupt))
}

const fn of_move(by: Move) -> &'static str {
    match by {
        Move::Up => "up",
        Move::Down => "down",
        Move::PageUp => "page-up",
        Move::PageDown => "page-down",
        Move::HalfUp => "half-up",
        Move::HalfDown => "half-down",
        Move::First => "first",
        Move::Last => "last",
    }
}

const fn of_view(action: View) -> &'static str {
    match action {
        View::Tab(Tab::Nodes) => "fleet",
        View::Tab(Tab::Services) => "services",
        View::Tab(Tab::Hosts) => "hosts",
        View::Tab(Tab::Volumes) => "volumes",
        View::Tab(Tab::Jobs) => "list-jobs",
        View::Tab(Tab::Releases) => "history",
        View::Tab(Tab::Events) => "events",
        View::Tab(Tab::Problems) => "holds",
        View::Alias(name, _) => name,
        View::NextTab => "next-pane",
        View::PreviousTab => "prior-pane",
        View::Open => "open",
        View::Filter => "filter",
        View::Problems => "problems",
        View::Pause => "pause",
        View::Backward => "back",
        View::Forward => "forward",
        View::Sort => "sort",
        View::Reverse => "reverse",
        View::Overview => "overview",
        View::Command => "command",
        View::Copy => "copy",
        View::Reconnect => "reconnect",
        View::Save => "save",
        View::Follow => "follow",
        View::NextMatch => "match",
        View::PreviousMatch => "prior",
        View::Wrap => "wrap",
        View::Zone => "zone",
        View::Mouse => "mouse",
        View::Help => "help",
        View::Quit => "quit",
        View::Raw => "raw",
        View::Perf => "perf",
        View::Log(Log::All) => "all",
        View::Log(Log::Json) => "json",
        View::Log(Log::Focus) => "logs",
        View::Log(Log::FullScreen) => "fullscreen",
        View::Log(Log::Previous) => "attempts",
        View::Log(Log::Times) => "timestamps",
        View::Log(Log::Below) => "next-node",
        View::Log(Log::Above) => "prior-node",
        View::Log(Log::Left) => "left",
        View::Log(Log::Right) => "right",
    }
}

const fn of_verb(verb: Verb) -> &'static str {
    match verb {
        Verb::Adjust(1) => "more",
        Verb::Adjust(-1) => "fewer",
        Verb::Adjust(by) if by > 0 => "ten-more",
        Verb::Adjust(_) => "ten-fewer",
        Verb::Count => "count",
        Verb::Undo => "undo",
        Verb::Discard => "discard",
        Verb::Preview => "plan",
        Verb::Release => "release",
        Verb::Recover => "recovery",
        Verb::WriteBack => "write",
        Verb::Down => "down",
        Verb::Restart => "restart",
        Verb::Stop => "stop",
        Verb::Start => "start",
        Verb::Attach => "attach",
        Verb::Load => "load",
        Verb::Shell => "shell",
        Verb::File => "edit",
        Verb::Rollback => "rollback",
        Verb::Drain => "drain",
        Verb::Uncordon => "uncordon",
        Verb::BackUp => "backup",
    }
}

const fn of_response(response: Response) -> &'static str {
    match response {
        Response::Apply => "apply",
        Response::Yes => "yes",
        Response::Accept => "accept",
        Response::Switch => "switch",
        Response::Replan => "replan",
        Response::Back => "leave",
    }
}
