//! The `[notify]` table.

use std::collections::BTreeSet;

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::listed,
    },
    keys,
    parse::reader::Section,
};
use reconciler_core::{
    desired::{Notify, NotifyEvent, SecretRefError, Webhook},
    tree::CollectTree as _,
};

use crate::values::credential;

pub(crate) fn read(root: &Section<'_>, out: &mut Report) -> Option<Notify> {
    let before = out.len();
    let table = Section::open(root.raw("notify")?, &keys::NOTIFY, out);
    let mut notify = Notify::default();
    notify.command = command(&table, out);
    notify.url = url(&table, "url", out);
    notify.heartbeat = url(&table, "heartbeat", out);
    notify.on = events(&table, out);
    let has_problems = notify.on.remove(&NotifyEvent::Problem);
    if notify.reports(NotifyEvent::Problem) != has_problems {
        notify.problems = Some(has_problems);
    }
    if notify.command.is_none()
        && notify.url.is_none()
        && notify.heartbeat.is_none()
        && out.len() == before
    {
        let missing = Diagnostic::new(table.span, "[notify] needs a `command` or a `url`");
        out.push(missing.hint("add one, or remove the table").doubtful());
    }
    Some(notify)
}

fn command(table: &Section<'_>, out: &mut Report) -> Option<Vec<String>> {
    let words = table.texts("command", out)?;
    if words.value.first().is_none_or(|program| program.value.is_empty()) {
        let hint = "name a program, as in `command = \"./notify.sh\"`";
        out.push(Diagnostic::new(words.span, "the command is empty").hint(hint));
    }
    credential::check(&words.value, out);
    Some(words.value.iter().map(|word| word.value.to_owned()).collect())
}

fn url(table: &Section<'_>, key: &str, out: &mut Report) -> Option<Webhook> {
    let text = table.text(key, out)?;
    let message = match text.value.parse() {
        Ok(reference) => return Some(Webhook::Secret(reference)),
        Err(SecretRefError::NoScheme) if is_url(text.value) => {
            credential::check(std::slice::from_ref(&text), out);
            return Some(Webhook::Url(text.value.to_owned()));
        }
        Err(SecretRefError::NoScheme) => format!("`{key}` is not an HTTP or HTTPS URL"),
        Err(error) => error.to_string(),
    };
    let hint = "write \"https://HOST/PATH\", or a secret reference such as \"env:NAME\"";
    out.push(Diagnostic::new(text.span, message).label("value hidden").hint(hint).secret());
    None
}

fn is_url(text: &str) -> bool {
    text.split_once("://").is_some_and(|(scheme, rest)| {
        ["http", "https"].iter().any(|known| scheme.eq_ignore_ascii_case(known))
            && rest.starts_with(|first| !matches!(first, '/' | '?' | '#' | ':'))
            && !rest.contains(|c: char| c.is_whitespace() || c.is_control())
    })
}

fn events(table: &Section<'_>, out: &mut Report) -> BTreeSet<NotifyEvent> {
    let all = || NotifyEvent::ALL.into_iter().chain([NotifyEvent::Problem]);
    let Some(words) = table.texts("on", out) else { return all().collect_tree() };
    let known = words.value.into_iter().filter_map(|word| {
        let found = all().find(|event| event.as_str() == word.value);
        if found.is_none() {
            let hint = format!("use {}", listed(all().map(NotifyEvent::as_str)));
            let message = format!("unknown event `{}`", word.value);
            out.push(Diagnostic::new(word.span, message).hint(hint));
        }
        found
    });
    known.collect_tree()
}
