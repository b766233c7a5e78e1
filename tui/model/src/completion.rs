//! Completes `:` commands.

use tui_kit::keymap::{COMMANDS, COUNT, GROUP, Intent, ROLLBACK, SUBJECT, UPDATE, View, named};

use crate::model::{Model, action::UPDATE_ACTIONS};

/// The maximum number of completions shown in the footer.
const SHOWN_MAX: usize = 12;

/// The possible completions of `text`.
pub fn candidates(model: &Model, text: &str) -> Vec<String> {
    let Some((name, rest)) = text.split_once(' ') else {
        let offered = COMMANDS
            .iter()
            .filter(|command| !matches!(command.bare, Some(Intent::View(View::Alias(..)))));
        let names = offered.map(|command| command.name);
        return names.filter(|name| name.starts_with(text)).map(str::to_owned).collect();
    };
    let Some(command) = named(name) else { return Vec::new() };
    let all: Vec<String> = match (command.takes, rest.rsplit_once(' ')) {
        (UPDATE, Some((group, _))) => UPDATE_ACTIONS.map(|step| format!("{group} {step}")).into(),
        (COUNT | GROUP | ROLLBACK | UPDATE, None) => groups(model).collect(),
        (SUBJECT, None) => groups(model).chain(nodes(model)).collect(),
        (takes, None) if takes.contains('|') => takes.split('|').map(str::to_owned).collect(),
        (_, Some(_) | None) => Vec::new(),
    };
    let begins = all.into_iter().filter(|word| word.starts_with(rest));
    begins.take(SHOWN_MAX).map(|word| format!("{} {word}", command.name)).collect()
}

fn groups(model: &Model) -> impl Iterator<Item = String> {
    let view = model.live.as_deref();
    view.into_iter().flat_map(|view| &view.groups).map(|group| group.group.to_string())
}

fn nodes(model: &Model) -> impl Iterator<Item = String> {
    let view = model.live.as_deref();
    view.into_iter().flat_map(|view| &view.nodes).map(|node| node.slot.to_string())
}

/// Extends `text` to the common prefix of its completions. Adds a space after a unique completion
/// that takes more arguments.
pub fn completed(model: &Model, text: &str) -> String {
    // tidy: reads the user's command line
    let all = candidates(model, text);
    let Some(first) = all.first() else { return text.to_owned() };
    if all.len() == 1 {
        let more = named(first).is_some_and(|command| !command.takes.is_empty());
        let half = first.split(' ').count() == 2
            && (first.starts_with("scale ") || first.starts_with("update "));
        return if more || half { format!("{first} ") } else { first.clone() };
    }
    let mut common = first.clone();
    while !all.iter().all(|one| one.starts_with(&common)) {
        common.pop();
    }
    common
}
