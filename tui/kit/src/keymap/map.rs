//! The active key bindings: the default table plus the user's overrides.

use std::sync::Arc;

use super::{
    intent::{Context, Intent, Response, Scope, Typing, View},
    names,
    remap::{Remap, RemapError, check, named},
    table::{Binding, TABLE},
    tools::TOOLS,
};
use crate::key::Key;

/// A binding with overrides applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bound {
    /// The entry in the default table.
    pub of: &'static Binding,
    pub keys: Vec<Key>,
    /// The keys as shown in the help, including those of bindings that share its help line.
    pub shown: String,
}

impl Bound {
    /// The first key, or the `:` command if the binding has lost its keys.
    fn label(&self) -> String {
        self.keys.first().map_or_else(|| format!(":{}", names::of(self.of.intent)), Key::to_string)
    }
}

/// Maps keys to actions in each context. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keymap {
    bound: Arc<[Bound]>,
    remaps: Arc<[Remap]>,
    has_tools: bool,
    has_file: bool,
}

impl Default for Keymap {
    fn default() -> Self {
        Self::build(&[], true)
    }
}

impl Keymap {
    /// Builds a keymap from the defaults and `remaps`.
    ///
    /// # Errors
    ///
    /// Returns every invalid override, with its index in `remaps`.
    pub fn with(remaps: &[Remap]) -> Result<Self, Vec<(usize, RemapError)>> {
        let (mut errors, mut valid) = (Vec::new(), Vec::new());
        for (at, remap) in remaps.iter().enumerate() {
            let invalid = check(remap);
            if invalid.is_empty() {
                valid.push((at, remap.clone()));
            }
            errors.extend(invalid.into_iter().map(|error| (at, error)));
        }
        // Check the valid overrides for conflicts too, so that all errors are reported at once.
        let (indices, valid): (Vec<usize>, Vec<Remap>) = valid.into_iter().unzip();
        let build = Self::build(&valid, true);
        let conflicts = build.conflicts().into_iter();
        errors.extend(conflicts.filter_map(|(at, error)| Some((*indices.get(at)?, error))));
        if errors.is_empty() {
            return Ok(build);
        }
        errors.sort_by_key(|(at, _)| *at);
        errors.dedup();
        Err(errors)
    }

    /// The same keymap without the keys for logs, shells and the editor, for a console that has none.
    #[doc(hidden)]
    #[must_use]
    pub fn without_tools(&self) -> Self {
        Self::build(&self.remaps, false)
    }

    #[doc(hidden)]
    pub const fn has_tools(&self) -> bool {
        self.has_tools
    }

    /// The same keymap for a console that cannot reach the cluster file. Its keys then say why.
    #[doc(hidden)]
    #[must_use]
    pub fn without_file(self) -> Self {
        Self { has_file: false, ..self }
    }

    #[doc(hidden)]
    pub const fn has_file(&self) -> bool {
        self.has_file
    }

    fn build(remaps: &[Remap], has_tools: bool) -> Self {
        let change = |binding: &Binding| {
            let named = |remap: &&Remap| {
                remap.scope == binding.scope.name() && remap.action == names::of(binding.intent)
            };
            remaps.iter().find(named)
        };
        let keys = |binding: &'static Binding| match change(binding) {
            Some(remap) => remap.keys.clone(),
            None => free_keys(binding, remaps),
        };
        let mut bound: Vec<Bound> = Vec::new();
        let table: Vec<_> = TABLE.iter().chain(TOOLS.iter().filter(|_| has_tools)).collect();
        let mut rest = table.as_slice();
        while let Some((&head, following)) = rest.split_first() {
            // A binding without a label shares the help line of the one before it.
            let own = following.iter().take_while(|it| it.shown.is_empty()).count();
            let (tail, next) = following.split_at_checked(own).unwrap_or((following, &[]));
            let together = || std::iter::once(head).chain(tail.iter().copied());
            let shown = if together().any(|it| change(it).is_some() || keys(it) != it.keys) {
                let words = together().map(|it| keys(it).iter().map(Key::to_string).collect());
                words.collect::<Vec<Vec<String>>>().concat().join(" ")
            } else {
                head.shown.to_owned()
            };
            bound.push(Bound { of: head, keys: keys(head), shown });
            let rest_of = |of| Bound { of, keys: keys(of), shown: String::new() };
            bound.extend(tail.iter().copied().map(rest_of));
            rest = next;
        }
        Self { bound: bound.into(), remaps: remaps.into(), has_tools, has_file: true }
    }

    /// Checks that `action` exists in `scope`.
    ///
    /// # Errors
    ///
    /// Fails if either is unknown. The error lists the valid names.
    pub fn knows(scope: &str, action: &str) -> Result<(), RemapError> {
        named(scope, action).map(drop)
    }

    /// The user's overrides.
    pub fn remaps(&self) -> &[Remap] {
        &self.remaps
    }

    /// Looks up the action of `key` in `context`.
    #[doc(hidden)]
    pub fn intent(&self, context: Context, key: Key) -> Option<Intent> {
        let scopes = context.scopes().iter().chain(context.fallbacks());
        let bound = scopes.flat_map(|scope| self.of_scope(*scope));
        let bound = bound.into_iter().find(|bound| bound.keys.contains(&key));
        match (bound, key) {
            (Some(bound), _) => Some(bound.of.intent),
            (None, Key::Char(c)) if context.takes_text() => Some(Intent::Text(Typing::Char(c))),
            (None, _) => None,
        }
    }

    /// The bindings of a scope in table order. With `read_only`, those that edit are left out.
    #[doc(hidden)]
    pub fn bindings(&self, scope: Scope, read_only: bool) -> impl Iterator<Item = &Bound> {
        self.of_scope(scope).filter(move |bound| !(read_only && bound.of.edits))
    }

    /// Like [`Self::label`], for the keys of the log pane.
    #[doc(hidden)]
    pub fn label_of_tool(&self, usual: &str) -> String {
        self.label(Context::Logs, usual)
    }

    /// Translates default key names such as `j k` to the keys that are bound in `context`.
    #[doc(hidden)]
    pub fn label(&self, context: Context, usual: &str) -> String {
        if self.remaps.is_empty() {
            return usual.to_owned();
        }
        let words = usual.split(' ').map(|word| {
            let key = word.parse::<Key>().ok();
            let scopes = self.bound.iter().filter(|it| context.scopes().contains(&it.of.scope));
            let mut bound =
                scopes.filter(|bound| key.is_some_and(|key| bound.of.keys.contains(&key)));
            let bound =
                bound.next().filter(|bound| key.is_some_and(|key| !bound.keys.contains(&key)));
            bound.map_or_else(|| word.to_owned(), Bound::label)
        });
        words.collect::<Vec<_>>().join(" ")
    }

    /// Lists every binding as (scope, action, keys, overridden).
    pub fn listed(&self) -> impl Iterator<Item = (&'static str, &'static str, &[Key], bool)> {
        let all = Scope::ALL.into_iter().flat_map(|scope| self.of_scope(scope));
        all.map(|bound| {
            let (scope, action) = (bound.of.scope.name(), names::of(bound.of.intent));
            let changed = self.remaps.iter().any(|it| it.scope == scope && it.action == action);
            (scope, action, bound.keys.as_slice(), changed)
        })
    }

    fn of_scope(&self, scope: Scope) -> impl Iterator<Item = &Bound> {
        self.bound.iter().filter(move |bound| bound.of.scope == scope && !bound.keys.is_empty())
    }

    /// Finds keys bound twice in one context, each with the index of an override that is involved.
    fn conflicts(&self) -> Vec<(usize, RemapError)> {
        let mut errors = Vec::new();
        for context in Context::ALL {
            let scopes = context.scopes().iter();
            let all: Vec<&Bound> = scopes.flat_map(|scope| self.of_scope(*scope)).collect();
            for (at, one) in all.iter().enumerate() {
                for other in all.iter().skip(at.saturating_add(1)) {
                    let both = one.keys.iter().find(|key| other.keys.contains(key));
                    errors.extend(both.and_then(|key| self.conflict(*key, one, other)));
                }
            }
        }
        errors
    }

    fn conflict(&self, key: Key, one: &Bound, other: &Bound) -> Option<(usize, RemapError)> {
        let index_of = |bound: &Bound| {
            let (scope, action) = (bound.of.scope.name(), names::of(bound.of.intent));
            self.remaps.iter().position(|it| it.scope == scope && it.action == action)
        };
        let (at, other) = match (index_of(one), index_of(other)) {
            (Some(first), Some(second)) if first > second => (first, other),
            (_, Some(second)) => (second, one),
            (Some(first), None) => (first, other),
            (None, None) => return None,
        };
        let (other, scope) = (names::of(other.of.intent), other.of.scope.name());
        let (key, other, scope) = (key.to_string(), other.to_owned(), scope.to_owned());
        Some((at, RemapError::Conflict { key, other, scope }))
    }
}

/// The default keys of `binding`. A default that an earlier release did not have is dropped if
/// the user has bound that key, so that every released settings file still loads.
fn free_keys(binding: &Binding, remaps: &[Remap]) -> Vec<Key> {
    let is_tool = matches!(
        binding.scope,
        Scope::Tools | Scope::Nodes | Scope::Tables | Scope::Rows | Scope::Logs
    );
    let is_short_answer = matches!(binding.scope, Scope::Asked | Scope::Quit)
        && binding.intent == Intent::Response(Response::Accept);
    let is_newer =
        is_tool || is_short_answer || matches!(binding.intent, Intent::View(View::Tab(_)));
    let meets = |remap: &Remap| {
        let mut contexts = Context::ALL.into_iter().map(Context::scopes);
        contexts
            .any(|it| it.contains(&binding.scope) && it.iter().any(|it| it.name() == remap.scope))
    };
    let is_taken =
        |key: &Key| is_newer && remaps.iter().any(|it| it.keys.contains(key) && meets(it));
    binding.keys.iter().copied().filter(|key| !is_taken(key)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{keymap::Verb, style::layout::Tab};

    fn remap(scope: &str, action: &str, keys: &[Key]) -> Remap {
        Remap { scope: scope.to_owned(), action: action.to_owned(), keys: keys.to_vec() }
    }

    #[test]
    fn override_replaces_the_default_key() {
        let map = Keymap::with(&[remap("panes", "problems", &[Key::Char('z')])]).unwrap();
        let fleet = Context::Nodes;
        assert_eq!(map.intent(fleet, Key::Char('z')), Some(Intent::View(View::Problems)));
        assert_eq!(map.intent(fleet, Key::Char('x')), None);
        assert_eq!(map.label(fleet, "x j Esc"), "z j Esc");
        // A key that was unbound can be reused.
        let both = [
            remap("panes", "problems", &[Key::Char('t')]),
            remap("panes", "zone", &[Key::Char('x')]),
        ];
        assert!(Keymap::with(&both).is_ok());
    }

    #[test]
    fn released_settings_load_and_lead_to_the_merged_tabs() {
        let tabs = [
            ("panes", "groups", '1', Tab::Nodes),
            ("panes", "fleet", '2', Tab::Nodes),
            ("panes", "passes", '3', Tab::Events),
            ("panes", "events", '4', Tab::Events),
            ("panes", "holds", '5', Tab::Problems),
            ("nodes", "services", '6', Tab::Services),
            ("nodes", "hosts", '7', Tab::Hosts),
            ("nodes", "list-jobs", '9', Tab::Jobs),
            ("nodes", "jobs", 'O', Tab::Jobs),
            ("nodes", "list-problems", '0', Tab::Problems),
        ];
        let remap_of = |(scope, action, key, _)| remap(scope, action, &[Key::Char(key)]);
        for one in tabs {
            for remaps in [vec![remap_of(one)], tabs.map(remap_of).to_vec()] {
                let opened =
                    Keymap::with(&remaps).unwrap().intent(Context::Nodes, Key::Char(one.2));
                let Some(Intent::View(View::Tab(tab) | View::Alias(_, tab))) = opened else {
                    panic!("{one:?} leads to {opened:?}");
                };
                assert_eq!(tab, one.3);
            }
        }

        let map = Keymap::with(&[
            remap("prompt", "switch", &[Key::Tab]),
            remap("leaving", "leave", &[Key::Enter]),
            remap("counts", "more", &[Key::Char('z')]),
            remap("rows", "drain", &[Key::Char('z')]),
        ]);
        let in_table = map.unwrap().intent(Context::Table, Key::Char('z'));
        assert_eq!(in_table, Some(Intent::Edit(Verb::Drain)));
    }

    #[test]
    fn shared_help_line_shows_overridden_keys() {
        let map = Keymap::with(&[remap("counts", "fewer", &[Key::Char('_')])]).unwrap();
        let shown = map.bindings(Scope::Counts, false).next().map(|bound| bound.shown.as_str());
        assert_eq!(shown, Some("+ _"));
        let plain = Keymap::default();
        assert_eq!(plain.bindings(Scope::Counts, false).next().unwrap().shown, "+ -");
    }

    /// An override, and a predicate for the error that it must cause.
    type Case = (Remap, fn(&RemapError) -> bool);

    #[test]
    fn invalid_override_is_reported_with_its_index() {
        let cases: [Case; 9] = [
            (remap("pains", "plan", &[Key::Tab]), |e| matches!(e, RemapError::Scope { .. })),
            (remap("panes", "plam", &[Key::Tab]), |e| matches!(e, RemapError::Action { .. })),
            (remap("always", "interrupt", &[Key::Ctrl('x')]), |e| {
                matches!(e, RemapError::Fixed { .. })
            }),
            (remap("panes", "plan", &[]), |e| matches!(e, RemapError::Keyless { .. })),
            (remap("panes", "plan", &[Key::Ctrl('b')]), |e| {
                matches!(e, RemapError::Reserved { .. })
            }),
            (remap("panes", "plan", &[Key::Backspace]), |e| matches!(e, RemapError::Erases)),
            (remap("typed", "replan", &[Key::Char('r')]), |e| matches!(e, RemapError::Text { .. })),
            (remap("scroll", "up", &[Key::Char('i')]), |e| matches!(e, RemapError::Text { .. })),
            (
                remap("panes", "plan", &[Key::Char('x')]),
                |e| matches!(e, RemapError::Conflict { other, .. } if other == "problems"),
            ),
        ];
        for (bad, is_expected) in cases {
            let errors = Keymap::with(std::slice::from_ref(&bad)).unwrap_err();
            assert!(
                errors.iter().any(|(at, error)| *at == 0 && is_expected(error)),
                "{bad:?} {errors:?}"
            );
        }
    }

    #[test]
    fn binding_names_are_unique() {
        let map = Keymap::default();
        let mut names: Vec<_> = map.listed().map(|(scope, action, ..)| (scope, action)).collect();
        let all = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), all);
        assert!(names.iter().all(|(scope, action)| !scope.is_empty() && !action.is_empty()));
    }
}
