//! The commands that can be typed at the `:` prompt.

use std::sync::LazyLock;

use tui_text::help;

use super::{
    Intent::{self, Edit, View as Show},
    Log, Verb, View,
};
use crate::style::layout::Tab;

#[derive(Clone, Copy, Debug)]
pub struct Command {
    pub name: &'static str,
    /// The argument syntax, or empty if the command takes no arguments.
    pub takes: &'static str,
    /// The action when no arguments are given, or `None` if they are required.
    pub bare: Option<Intent>,
    /// True for commands whose command line is copied instead of run, unless they only show a report.
    pub in_shell: bool,
}

const fn plain(name: &'static str, intent: Intent) -> Command {
    with(name, "", Some(intent))
}

/// A second name of a tab, which is not offered as a completion.
const fn alias(name: &'static str, tab: Tab) -> Command {
    plain(name, Show(View::Alias(name, tab)))
}

const fn with(name: &'static str, takes: &'static str, bare: Option<Intent>) -> Command {
    Command { name, takes, bare, in_shell: false }
}

const fn shell(name: &'static str) -> Command {
    Command { name, takes: "", bare: None, in_shell: true }
}

pub const SUBJECT: &str = "GROUP|NODE";
pub const GROUP: &str = "GROUP";
pub const COUNT: &str = "GROUP N";
pub const ROLLBACK: &str = "[GROUP] [--to N]";
pub const UPDATE: &str = "GROUP pause|resume|rollback";

/// All commands, sorted by name. A verb of the command line that the console does not have is
/// copied for a shell.
pub static COMMANDS: LazyLock<Vec<Command>> = LazyLock::new(|| {
    let others = help::verbs().filter(|verb| OWN.iter().all(|own| own.name != *verb));
    let mut all: Vec<_> = OWN.iter().copied().chain(others.map(shell)).collect();
    all.sort_by_key(|command| command.name);
    all
});

const OWN: &[Command] = &[
    plain("all", Show(View::Log(Log::All))),
    with("attach", SUBJECT, Some(Edit(Verb::Attach))),
    plain("attempts", Show(View::Log(Log::Previous))),
    plain("back", Show(View::Backward)),
    plain("backup", Edit(Verb::BackUp)),
    plain("copy", Show(View::Copy)),
    plain("discard", Edit(Verb::Discard)),
    plain("down", Edit(Verb::Down)),
    with("drain", "HOST", Some(Edit(Verb::Drain))),
    with("edit", "fresh", Some(Edit(Verb::File))),
    plain("events", Show(View::Tab(Tab::Events))),
    with("explain", SUBJECT, Some(Show(View::Open))),
    plain("export", Edit(Verb::WriteBack)),
    with("filter", "WORDS", Some(Show(View::Filter))),
    plain("fleet", Show(View::Tab(Tab::Nodes))),
    plain("follow", Show(View::Follow)),
    plain("forward", Show(View::Forward)),
    plain("fullscreen", Show(View::Log(Log::FullScreen))),
    with("go", SUBJECT, None),
    alias("groups", Tab::Nodes),
    plain("help", Show(View::Help)),
    plain("history", Show(View::Tab(Tab::Releases))),
    plain("holds", Show(View::Tab(Tab::Problems))),
    plain("hosts", Show(View::Tab(Tab::Hosts))),
    with("info", "", None),
    plain("jobs", Show(View::Tab(Tab::Jobs))),
    plain("json", Show(View::Log(Log::Json))),
    alias("list-jobs", Tab::Jobs),
    alias("list-problems", Tab::Problems),
    plain("load", Edit(Verb::Load)),
    with("logs", SUBJECT, Some(Show(View::Log(Log::Focus)))),
    plain("match", Show(View::NextMatch)),
    plain("mouse", Show(View::Mouse)),
    plain("overview", Show(View::Overview)),
    with("pass", "N", Some(Show(View::Tab(Tab::Events)))),
    alias("passes", Tab::Events),
    plain("pause", Show(View::Pause)),
    plain("perf", Show(View::Perf)),
    plain("plan", Edit(Verb::Preview)),
    plain("present", Intent::Response(super::Response::Back)),
    plain("prior", Show(View::PreviousMatch)),
    plain("problems", Show(View::Problems)),
    plain("ps", Show(View::Overview)),
    plain("quit", Show(View::Quit)),
    plain("reconnect", Show(View::Reconnect)),
    plain("recovery", Edit(Verb::Recover)),
    with("release", SUBJECT, Some(Edit(Verb::Release))),
    with("restart", SUBJECT, Some(Edit(Verb::Restart))),
    with("resume", GROUP, None),
    plain("reverse", Show(View::Reverse)),
    with("rm", GROUP, None),
    with("rollback", ROLLBACK, Some(Edit(Verb::Rollback))),
    with("run", GROUP, None),
    plain("save", Show(View::Save)),
    with("scale", COUNT, None),
    plain("services", Show(View::Tab(Tab::Services))),
    with("shell", SUBJECT, Some(Edit(Verb::Shell))),
    with(
        "sort",
        "slot|stage|age|trouble|cpu|memory|restarts|status|address",
        Some(Show(View::Sort)),
    ),
    with("start", SUBJECT, Some(Edit(Verb::Start))),
    plain("status", Show(View::Overview)),
    with("stop", SUBJECT, Some(Edit(Verb::Stop))),
    plain("timestamps", Show(View::Log(Log::Times))),
    with("trace", "OPERATION", None),
    with("uncordon", "HOST", Some(Edit(Verb::Uncordon))),
    plain("undo", Edit(Verb::Undo)),
    with("update", UPDATE, None),
    plain("volumes", Show(View::Tab(Tab::Volumes))),
    plain("wrap", Show(View::Wrap)),
    plain("write", Edit(Verb::WriteBack)),
    plain("zone", Show(View::Zone)),
];

/// Finds a command by its full name or a unique prefix.
pub fn named(word: &str) -> Option<&'static Command> {
    let begins = || COMMANDS.iter().filter(|command| command.name.starts_with(word));
    let whole = begins().find(|command| command.name == word);
    whole.or_else(|| {
        let mut all = begins();
        all.next().filter(|_| all.next().is_none())
    })
}

#[cfg(test)]
mod tests {
    use super::{COMMANDS, named};
    use crate::keymap::{Context, Intent, Keymap, View};

    /// Every key binding of the panes has a command, so nobody has to memorise keys.
    #[test]
    fn every_pane_key_has_a_command() {
        let by_other_means = |intent: Intent| {
            matches!(
                intent,
                Intent::Move(_)
                    | Intent::App(_)
                    | Intent::Edit(super::Verb::Adjust(_) | super::Verb::Count)
                    | Intent::View(
                        View::Command
                            | View::Open
                            | View::NextTab
                            | View::PreviousTab
                            | View::Alias(..)
                    )
            )
        };
        for context in [Context::Nodes, Context::Events, Context::Problems] {
            for scope in context.scopes() {
                let map = Keymap::default();
                let bound = map.bindings(*scope, false).map(|it| it.of);
                for binding in bound.filter(|it| !by_other_means(it.intent)) {
                    let known = COMMANDS.iter().any(|it| it.bare == Some(binding.intent));
                    assert!(known, "{binding:?}");
                }
            }
        }
    }

    #[test]
    fn unique_prefix_selects_a_command() {
        assert_eq!(named("und").map(|it| it.name), Some("undo"));
        assert_eq!(named("pass").map(|it| it.name), Some("pass"));
        assert!(named("p").is_none() && named("x").is_none());
    }
}
