//! The default key bindings.

use super::intent::{App, Intent, Move, Response, Scope, Typing, Verb, View};
use crate::{key::Key, style::layout::Tab};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Binding {
    pub(crate) scope: Scope,
    /// Empty for an action that only a settings file binds.
    pub(crate) keys: &'static [Key],
    /// The label for the keys, or empty if the previous binding's label covers them.
    pub(crate) shown: &'static str,
    pub(crate) intent: Intent,
    /// The description in the help screen, or empty if the previous binding's covers it.
    pub what: &'static str,
    /// True if the action changes something. A read-only console hides it.
    pub(crate) edits: bool,
}

pub(super) const fn bind(
    scope: Scope,
    keys: &'static [Key],
    shown: &'static str,
    intent: Intent,
    what: &'static str,
) -> Binding {
    let confirms =
        matches!(intent, Intent::Response(Response::Apply | Response::Yes | Response::Replan));
    let edits = matches!(intent, Intent::Edit(_)) || (confirms && !matches!(scope, Scope::Quit));
    Binding { scope, keys, shown, intent, what, edits }
}

use Intent as I;
use Key::{Char, Ctrl};
use Scope as S;

pub(super) static TABLE: &[Binding] = &[
    bind(
        S::Counts,
        &[Char('+')],
        "+ -",
        I::Edit(Verb::Adjust(1)),
        "one node more / fewer; Enter applies it",
    ),
    bind(S::Counts, &[Char('-')], "", I::Edit(Verb::Adjust(-1)), ""),
    bind(S::Counts, &[Char('>')], "> <", I::Edit(Verb::Adjust(10)), "ten nodes more / fewer"),
    bind(S::Counts, &[Char('<')], "", I::Edit(Verb::Adjust(-10)), ""),
    bind(S::Counts, &[Char('=')], "=", I::Edit(Verb::Count), "set the node count"),
    bind(S::Counts, &[Char('u')], "u", I::Edit(Verb::Undo), "undo the last edit"),
    bind(S::Counts, &[Char('U')], "U", I::Edit(Verb::Discard), "cancel all edits of counts"),
    bind(S::Browse, &[Char('p')], "p", I::Edit(Verb::Preview), "show the plan in full"),
    bind(S::Holds, &[Char('r')], "r", I::Edit(Verb::Release), "inspect and release the hold"),
    bind(
        S::Holds,
        &[Char('v')],
        "v",
        I::Edit(Verb::Recover),
        "resume, roll back or release an open operation",
    ),
    bind(S::Browse, &[Char('?')], "?", I::View(View::Help), "show this help"),
    bind(S::Browse, &[Char('q')], "q", I::View(View::Quit), "quit"),
    bind(
        S::Browse,
        &[Char('/')],
        "/",
        I::View(View::Filter),
        "filter nodes (see Filters), or search logs",
    ),
    bind(
        S::Browse,
        &[Key::Enter, Key::Right, Char('l')],
        "Enter",
        I::View(View::Open),
        "show details, or collapse a group",
    ),
    bind(S::Browse, &[Char('1')], "1", I::View(View::Tab(Tab::Nodes)), "groups and their nodes"),
    bind(S::Browse, &[], "", I::View(View::Alias("groups", Tab::Nodes)), ""),
    bind(S::Browse, &[Char('7')], "7", I::View(View::Tab(Tab::Events)), "events and their passes"),
    bind(S::Browse, &[], "", I::View(View::Alias("passes", Tab::Events)), ""),
    bind(S::Browse, &[Char('0')], "0", I::View(View::Tab(Tab::Problems)), "problems and holds"),
    bind(S::Browse, &[Char('x')], "x", I::View(View::Problems), "hide the nodes that are healthy"),
    bind(S::Browse, &[Char(' ')], "space", I::View(View::Pause), "pause / resume the view"),
    bind(S::Browse, &[Char(':')], ":", I::View(View::Command), "run a command"),
    bind(
        S::Browse,
        &[Char('[')],
        "[ ]",
        I::View(View::Backward),
        "step back / forward through recent passes",
    ),
    bind(S::Browse, &[Char(']')], "", I::View(View::Forward), ""),
    bind(S::Browse, &[Char('o')], "o", I::View(View::Overview), "toggle the group overview"),
    bind(S::Browse, &[Char('s')], "s S", I::View(View::Sort), "change / reverse the sort order"),
    bind(S::Browse, &[Char('S')], "", I::View(View::Reverse), ""),
    bind(
        S::Browse,
        &[Char('c')],
        "c",
        I::View(View::Copy),
        "copy the selection (for a hold, its command)",
    ),
    bind(S::Browse, &[Char('n')], "n N", I::View(View::NextMatch), "next / previous match"),
    bind(S::Browse, &[Char('N')], "", I::View(View::PreviousMatch), ""),
    bind(
        S::Browse,
        &[Char('f')],
        "f",
        I::View(View::Follow),
        "toggle following new logs or events",
    ),
    bind(S::Browse, &[Char('w')], "w", I::View(View::Wrap), "wrap logs, or the selected event"),
    bind(S::Browse, &[Char('e')], "e", I::View(View::Save), "export the view to files"),
    bind(S::Browse, &[Char('t')], "t", I::View(View::Zone), "toggle local time / UTC"),
    bind(
        S::Browse,
        &[Char('m')],
        "m",
        I::View(View::Mouse),
        "toggle the mouse (Shift-drag selects text)",
    ),
    bind(S::Browse, &[Char('R')], "R", I::View(View::Reconnect), "reconnect to the driver"),
    bind(
        S::Browse,
        &[Char('W')],
        "W",
        I::Edit(Verb::WriteBack),
        "save live counts to the cluster file",
    ),
    bind(S::Browse, &[Key::Tab], "Tab", I::View(View::NextTab), "next tab"),
    bind(S::Browse, &[Key::BackTab], "S-Tab", I::View(View::PreviousTab), "previous tab"),
    bind(
        S::Browse,
        &[Key::Esc, Key::Left, Char('h')],
        "Esc",
        I::Response(Response::Back),
        "cancel, resume, or clear the filter",
    ),
    bind(S::Prompt, &[Key::Enter], "Enter", I::Response(Response::Accept), "apply"),
    bind(S::Prompt, &[Char('a')], "", I::Response(Response::Apply), ""),
    bind(S::Prompt, &[Char('y')], "", I::Response(Response::Yes), ""),
    bind(S::Prompt, &[], "", I::Response(Response::Switch), ""),
    bind(S::Prompt, &[Char('r')], "r", I::Response(Response::Replan), "plan again"),
    bind(S::Prompt, &[Char('c')], "c", I::View(View::Copy), "copy the plan hash"),
    bind(
        S::Prompt,
        &[Key::Esc, Char('n'), Char('q')],
        "Esc",
        I::Response(Response::Back),
        "cancel",
    ),
    bind(
        S::Typed,
        &[Key::Enter],
        "Enter",
        I::Response(Response::Accept),
        "apply, after typing the name",
    ),
    bind(S::Typed, &[Key::Backspace], "Backspace", I::Text(Typing::Erase), "delete a character"),
    bind(S::Typed, &[Ctrl('w')], "Ctrl-W", I::Text(Typing::Clear), "clear the field"),
    bind(S::Typed, &[Key::Esc], "Esc", I::Response(Response::Back), "cancel"),
    bind(S::Typed, &[Ctrl('r')], "Ctrl-R", I::Response(Response::Replan), "plan again"),
    bind(S::Answer, &[Char('r')], "r", I::Response(Response::Replan), "plan again"),
    bind(S::Answer, &[Key::Enter], "Enter", I::Response(Response::Accept), "close when finished"),
    bind(
        S::Answer,
        &[Key::Esc, Char('q')],
        "Esc",
        I::Response(Response::Back),
        "close (does not cancel the request)",
    ),
    bind(
        S::Reading,
        &[Key::Esc, Key::Left, Char('q'), Char('h'), Char('?')],
        "Esc",
        I::Response(Response::Back),
        "close",
    ),
    bind(S::Reading, &[Char('c')], "c", I::View(View::Copy), "copy the text"),
    bind(S::Reading, &[Char('d')], "d", I::View(View::Raw), "toggle a node's raw record"),
    bind(S::Reading, &[Char('[')], "[ ]", I::View(View::Backward), "previous / next pass"),
    bind(S::Reading, &[Char(']')], "", I::View(View::Forward), ""),
    bind(
        S::Choice,
        &[Key::Enter],
        "Enter",
        I::Response(Response::Accept),
        "preview the selected action",
    ),
    bind(S::Choice, &[Key::Esc, Char('q')], "Esc", I::Response(Response::Back), "close"),
    bind(S::Asked, &[Key::Enter], "Enter", I::Response(Response::Accept), "go ahead"),
    bind(S::Asked, &[Char('y')], "", I::Response(Response::Yes), ""),
    bind(S::Asked, &[Key::Esc, Char('n'), Char('q')], "Esc", I::Response(Response::Back), "cancel"),
    bind(S::Quit, &[Key::Enter], "Enter", I::Response(Response::Accept), "quit"),
    bind(S::Quit, &[Char('y')], "", I::Response(Response::Yes), ""),
    bind(S::Quit, &[Key::Esc, Char('n'), Char('q')], "Esc", I::Response(Response::Back), "cancel"),
    bind(S::Entry, &[Key::Enter], "Enter", I::Response(Response::Accept), "accept"),
    bind(S::Entry, &[Key::Backspace], "Backspace", I::Text(Typing::Erase), "delete a character"),
    bind(S::Entry, &[Ctrl('u')], "Ctrl-U", I::Text(Typing::Clear), "clear the field"),
    bind(S::Entry, &[Key::Tab], "Tab", I::Text(Typing::Complete), "complete a command"),
    bind(S::Entry, &[Key::Esc], "Esc", I::Response(Response::Back), "cancel"),
    bind(S::Letters, &[Char('j')], "j k", I::Move(Move::Down), "down / up"),
    bind(S::Letters, &[Char('k')], "", I::Move(Move::Up), ""),
    bind(S::Letters, &[Char('g')], "g G", I::Move(Move::First), "top / bottom"),
    bind(S::Letters, &[Char('G')], "", I::Move(Move::Last), ""),
    bind(S::Scroll, &[Key::Down], "arrows", I::Move(Move::Down), "down / up"),
    bind(S::Scroll, &[Key::Up], "", I::Move(Move::Up), ""),
    bind(S::Scroll, &[Key::PageDown], "PgUp PgDn", I::Move(Move::PageDown), "page up / down"),
    bind(S::Scroll, &[Key::PageUp], "", I::Move(Move::PageUp), ""),
    bind(
        S::Scroll,
        &[Ctrl('d')],
        "Ctrl-D Ctrl-U",
        I::Move(Move::HalfDown),
        "half a page down / up",
    ),
    bind(S::Scroll, &[Ctrl('u')], "", I::Move(Move::HalfUp), ""),
    bind(S::Scroll, &[Key::Home], "Home End", I::Move(Move::First), "top / bottom"),
    bind(S::Scroll, &[Key::End], "", I::Move(Move::Last), ""),
    bind(S::Always, &[Ctrl('c')], "Ctrl-C", I::App(App::Interrupt), "quit (press twice)"),
    bind(S::Always, &[Ctrl('l')], "Ctrl-L", I::App(App::Redraw), "redraw the screen"),
    bind(S::Always, &[Ctrl('z')], "Ctrl-Z", I::App(App::Suspend), "suspend (resume with `fg`)"),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keymap::{Context, Keymap};

    #[test]
    fn no_key_is_bound_twice_in_a_context() {
        for context in Context::ALL {
            let mut seen: Vec<Key> = Vec::new();
            for scope in context.scopes() {
                let all = TABLE.iter().chain(crate::keymap::tools::TOOLS);
                for key in all.filter(|it| it.scope == *scope).flat_map(|it| it.keys) {
                    assert!(!seen.contains(key), "{key:?} twice in {context:?}");
                    seen.push(*key);
                }
            }
        }
    }

    #[test]
    fn reserved_keys_are_unbound_and_backspace_only_erases() {
        for binding in TABLE {
            for key in binding.keys {
                assert!(!key.is_reserved(), "{key:?}");
                assert!(*key != Key::Backspace || binding.intent == Intent::Text(Typing::Erase));
            }
        }
    }

    #[test]
    fn a_text_field_takes_every_letter() {
        for c in ('a'..='z').chain('0'..='9').chain(['-', ' ', '/', '?']) {
            for context in [Context::Typed, Context::Entry] {
                let typed = Keymap::default().intent(context, Char(c));
                assert_eq!(typed, Some(Intent::Text(Typing::Char(c))));
            }
        }
    }
}
