//! The default key bindings.

use super::intent::{App, Intent, Move, Response, Scope, Typing, Verb, View};
use crate::{key::Key, style::layout::Pane};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Binding {
    pub(crate) scope: Scope,
    pub(crate) keys: &'static [Key],
    /// The label for the keys, or empty if the previous binding's label covers them.
    pub(crate) shown: &'static str,
    pub(crate) intent: Intent,
    /// The description in the help screen, or empty if the previous binding's covers it.
    pub what: &'static str,
    /// The hint in the footer, or empty for none.
    pub hint: &'static str,
    /// True if the action changes something. A read-only console hides it.
    pub(crate) edits: bool,
}

pub(super) const fn bind(
    scope: Scope,
    keys: &'static [Key],
    shown: &'static str,
    intent: Intent,
    what: &'static str,
    hint: &'static str,
) -> Binding {
    let confirms =
        matches!(intent, Intent::Response(Response::Apply | Response::Yes | Response::Replan));
    let edits = matches!(intent, Intent::Edit(_)) || (confirms && !matches!(scope, Scope::Quit));
    Binding { scope, keys, shown, intent, what, hint, edits }
}

use Intent as I;
use Key::{Char, Ctrl};
use Scope as S;

pub(super) static TABLE: &[Binding] = &[
    bind(S::Counts, &[Char('+')], "+ -", I::Edit(Verb::Adjust(1)), "scale up / down by 1", "scale"),
    bind(S::Counts, &[Char('-')], "", I::Edit(Verb::Adjust(-1)), "", ""),
    bind(S::Counts, &[Char('>')], "> <", I::Edit(Verb::Adjust(10)), "scale up / down by 10", ""),
    bind(S::Counts, &[Char('<')], "", I::Edit(Verb::Adjust(-10)), "", ""),
    bind(S::Counts, &[Char('=')], "=", I::Edit(Verb::Count), "set the node count", ""),
    bind(S::Counts, &[Char('u')], "u", I::Edit(Verb::Undo), "undo the last edit", ""),
    bind(S::Counts, &[Char('U')], "U", I::Edit(Verb::Discard), "discard the draft", ""),
    bind(
        S::Browse,
        &[Char('p')],
        "p",
        I::Edit(Verb::Preview),
        "preview and apply the draft",
        "plan",
    ),
    bind(
        S::Holds,
        &[Char('r')],
        "r",
        I::Edit(Verb::Release),
        "inspect and release the hold",
        "release",
    ),
    bind(
        S::Holds,
        &[Char('v')],
        "v",
        I::Edit(Verb::Recover),
        "resume, roll back or release an open operation",
        "recover",
    ),
    bind(S::Browse, &[Char('?')], "?", I::View(View::Help), "show this help", "help"),
    bind(S::Browse, &[Char('q')], "q", I::View(View::Quit), "quit", "quit"),
    bind(
        S::Browse,
        &[Char('/')],
        "/",
        I::View(View::Filter),
        "filter nodes (see Filters), or search logs",
        "filter",
    ),
    bind(
        S::Browse,
        &[Key::Enter, Key::Right, Char('l')],
        "Enter",
        I::View(View::Open),
        "show details, or collapse a group",
        "details",
    ),
    bind(S::Browse, &[Char('1')], "1-5", I::View(View::Pane(Pane::Groups)), "go to a pane", "pane"),
    bind(S::Browse, &[Char('2')], "", I::View(View::Pane(Pane::Fleet)), "", ""),
    bind(S::Browse, &[Char('3')], "", I::View(View::Pane(Pane::Passes)), "", ""),
    bind(S::Browse, &[Char('4')], "", I::View(View::Pane(Pane::Events)), "", ""),
    bind(S::Browse, &[Char('5')], "", I::View(View::Pane(Pane::Holds)), "", ""),
    bind(S::Browse, &[Char('x')], "x", I::View(View::Problems), "show only problems", "problems"),
    bind(
        S::Browse,
        &[Char(' ')],
        "space",
        I::View(View::Pause),
        "pause / resume the view",
        "pause",
    ),
    bind(S::Browse, &[Char(':')], ":", I::View(View::Command), "run a command", "command"),
    bind(
        S::Browse,
        &[Char('[')],
        "[ ]",
        I::View(View::Backward),
        "step back / forward through recent passes",
        "history",
    ),
    bind(S::Browse, &[Char(']')], "", I::View(View::Forward), "", ""),
    bind(
        S::Browse,
        &[Char('o')],
        "o",
        I::View(View::Overview),
        "toggle the group overview",
        "overview",
    ),
    bind(
        S::Browse,
        &[Char('s')],
        "s S",
        I::View(View::Sort),
        "change / reverse the sort order",
        "",
    ),
    bind(S::Browse, &[Char('S')], "", I::View(View::Reverse), "", ""),
    bind(
        S::Browse,
        &[Char('c')],
        "c",
        I::View(View::Copy),
        "copy the selection (for a hold, its command)",
        "",
    ),
    bind(S::Browse, &[Char('n')], "n N", I::View(View::NextMatch), "next / previous match", ""),
    bind(S::Browse, &[Char('N')], "", I::View(View::PreviousMatch), "", ""),
    bind(
        S::Browse,
        &[Char('f')],
        "f",
        I::View(View::Follow),
        "toggle following new logs, events or passes",
        "",
    ),
    bind(S::Browse, &[Char('w')], "w", I::View(View::Wrap), "wrap logs, or the selected event", ""),
    bind(S::Browse, &[Char('e')], "e", I::View(View::Save), "export the view to files", ""),
    bind(S::Browse, &[Char('t')], "t", I::View(View::Zone), "toggle local time / UTC", ""),
    bind(
        S::Browse,
        &[Char('m')],
        "m",
        I::View(View::Mouse),
        "toggle the mouse (Shift-drag selects text)",
        "",
    ),
    bind(S::Browse, &[Char('R')], "R", I::View(View::Reconnect), "reconnect to the driver", ""),
    bind(
        S::Browse,
        &[Char('W')],
        "W",
        I::Edit(Verb::WriteBack),
        "save live counts to the cluster file",
        "",
    ),
    bind(S::Browse, &[Key::Tab], "Tab", I::View(View::NextPane), "next pane", ""),
    bind(S::Browse, &[Key::BackTab], "S-Tab", I::View(View::PreviousPane), "previous pane", ""),
    bind(
        S::Browse,
        &[Key::Esc, Key::Left, Char('h')],
        "Esc",
        I::Response(Response::Back),
        "leave history, or clear the filter",
        "",
    ),
    bind(
        S::Prompt,
        &[Char('a')],
        "a",
        I::Response(Response::Apply),
        "apply a plan that destroys nothing",
        "apply",
    ),
    bind(
        S::Prompt,
        &[Char('y')],
        "y",
        I::Response(Response::Yes),
        "apply a plan that destroys nodes",
        "yes",
    ),
    bind(
        S::Prompt,
        &[Key::Tab, Key::BackTab],
        "Tab",
        I::Response(Response::Switch),
        "switch buttons",
        "",
    ),
    bind(
        S::Prompt,
        &[Key::Enter],
        "Enter",
        I::Response(Response::Accept),
        "press the selected button",
        "select",
    ),
    bind(S::Prompt, &[Char('r')], "r", I::Response(Response::Replan), "plan again", "re-plan"),
    bind(S::Prompt, &[Char('c')], "c", I::View(View::Copy), "copy the plan hash", ""),
    bind(
        S::Prompt,
        &[Key::Esc, Char('n'), Char('q')],
        "Esc",
        I::Response(Response::Back),
        "cancel and keep the draft",
        "cancel",
    ),
    bind(
        S::Typed,
        &[Key::Enter],
        "Enter",
        I::Response(Response::Accept),
        "apply, after typing the name",
        "apply",
    ),
    bind(
        S::Typed,
        &[Key::Backspace],
        "Backspace",
        I::Text(Typing::Erase),
        "delete a character",
        "",
    ),
    bind(S::Typed, &[Ctrl('w')], "Ctrl-W", I::Text(Typing::Clear), "clear the field", ""),
    bind(
        S::Typed,
        &[Key::Esc],
        "Esc",
        I::Response(Response::Back),
        "cancel and keep the draft",
        "cancel",
    ),
    bind(S::Typed, &[Ctrl('r')], "Ctrl-R", I::Response(Response::Replan), "plan again", "re-plan"),
    bind(S::Answer, &[Char('r')], "r", I::Response(Response::Replan), "plan again", "re-plan"),
    bind(
        S::Answer,
        &[Key::Enter],
        "Enter",
        I::Response(Response::Accept),
        "close when finished",
        "",
    ),
    bind(
        S::Answer,
        &[Key::Esc, Char('q')],
        "Esc",
        I::Response(Response::Back),
        "close (does not cancel the request)",
        "close",
    ),
    bind(
        S::Reading,
        &[Key::Esc, Key::Left, Char('q'), Char('h'), Char('?')],
        "Esc",
        I::Response(Response::Back),
        "close",
        "close",
    ),
    bind(S::Reading, &[Char('c')], "c", I::View(View::Copy), "copy the text", "copy"),
    bind(S::Reading, &[Char('d')], "d", I::View(View::Raw), "toggle a node's raw record", ""),
    bind(S::Reading, &[Char('[')], "[ ]", I::View(View::Backward), "previous / next pass", ""),
    bind(S::Reading, &[Char(']')], "", I::View(View::Forward), "", ""),
    bind(
        S::Choice,
        &[Key::Enter],
        "Enter",
        I::Response(Response::Accept),
        "preview the selected action",
        "plan",
    ),
    bind(S::Choice, &[Key::Esc, Char('q')], "Esc", I::Response(Response::Back), "close", "close"),
    bind(S::Asked, &[Char('y')], "y", I::Response(Response::Yes), "go ahead", "yes"),
    bind(
        S::Asked,
        &[Key::Esc, Char('n'), Char('q')],
        "Esc",
        I::Response(Response::Back),
        "cancel",
        "cancel",
    ),
    bind(S::Quit, &[Char('y')], "y", I::Response(Response::Yes), "quit", "quit"),
    bind(
        S::Quit,
        &[Key::Esc, Char('n'), Char('q')],
        "Esc",
        I::Response(Response::Back),
        "cancel",
        "cancel",
    ),
    bind(S::Entry, &[Key::Enter], "Enter", I::Response(Response::Accept), "accept", "accept"),
    bind(
        S::Entry,
        &[Key::Backspace],
        "Backspace",
        I::Text(Typing::Erase),
        "delete a character",
        "",
    ),
    bind(S::Entry, &[Ctrl('u')], "Ctrl-U", I::Text(Typing::Clear), "clear the field", ""),
    bind(S::Entry, &[Key::Tab], "Tab", I::Text(Typing::Complete), "complete a command", "complete"),
    bind(S::Entry, &[Key::Esc], "Esc", I::Response(Response::Back), "cancel", "cancel"),
    bind(S::Letters, &[Char('j')], "j k", I::Move(Move::Down), "down / up", "move"),
    bind(S::Letters, &[Char('k')], "", I::Move(Move::Up), "", ""),
    bind(S::Letters, &[Char('g')], "g G", I::Move(Move::First), "top / bottom", ""),
    bind(S::Letters, &[Char('G')], "", I::Move(Move::Last), "", ""),
    bind(S::Scroll, &[Key::Down], "arrows", I::Move(Move::Down), "down / up", ""),
    bind(S::Scroll, &[Key::Up], "", I::Move(Move::Up), "", ""),
    bind(S::Scroll, &[Key::PageDown], "PgUp PgDn", I::Move(Move::PageDown), "page up / down", ""),
    bind(S::Scroll, &[Key::PageUp], "", I::Move(Move::PageUp), "", ""),
    bind(
        S::Scroll,
        &[Ctrl('d')],
        "Ctrl-D Ctrl-U",
        I::Move(Move::HalfDown),
        "half a page down / up",
        "",
    ),
    bind(S::Scroll, &[Ctrl('u')], "", I::Move(Move::HalfUp), "", ""),
    bind(S::Scroll, &[Key::Home], "Home End", I::Move(Move::First), "top / bottom", ""),
    bind(S::Scroll, &[Key::End], "", I::Move(Move::Last), "", ""),
    bind(S::Always, &[Ctrl('c')], "Ctrl-C", I::App(App::Interrupt), "quit (press twice)", ""),
    bind(S::Always, &[Ctrl('l')], "Ctrl-L", I::App(App::Redraw), "redraw the screen", ""),
    bind(S::Always, &[Ctrl('z')], "Ctrl-Z", I::App(App::Suspend), "suspend (resume with `fg`)", ""),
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
