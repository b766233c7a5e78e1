//! The `providers` and `placement` keys of a group.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::{
        reader::{self, Section},
        version::FileVersion,
    },
};
use reconciler_core::{desired::PlacementRules, id::ProviderName};
use toml::{Spanned, de::DeValue};

use crate::provider::{self, Providers};

/// Reads the rules. The list of providers is empty if the first one is invalid.
pub(crate) fn read(
    group: &Section<'_>,
    version: FileVersion,
    providers: &Providers,
    out: &mut Report,
) -> PlacementRules {
    let mut rules = PlacementRules::default();
    rules.providers = match group.raw("providers") {
        Some(_) => listed(group, providers, out).unwrap_or_default(),
        None => provider::of_group(group, version, providers, out).into_iter().collect(),
    };
    let placement = group.sub("placement", &keys::PLACEMENT, out);
    let required = placement.sub_free("require", "of labels, such as { zone = \"a\" }", out);
    for (key, value) in required.entries() {
        rules.require.insert(key.value.to_owned(), words(value, "a label's value", out));
    }
    if let Some(value) = placement.raw("spread") {
        rules.spread = words(value, "the name of a label", out);
    }
    rules
}

fn listed(group: &Section<'_>, known: &Providers, out: &mut Report) -> Option<Vec<ProviderName>> {
    if let Some(single) = group.raw("provider") {
        let message = "a group cannot have both `provider` and `providers`";
        out.push(Diagnostic::new(single.span(), message).hint("remove `provider`"));
    }
    let names = group.texts("providers", out)?;
    if group.raw("providers")?.get_ref().as_array().is_some_and(|items| items.is_empty()) {
        let hint = "list the providers in the order in which they are filled";
        out.push(Diagnostic::new(names.span, "`providers` is empty").hint(hint));
    }
    let (mut all, before) = (Vec::new(), out.len());
    for name in names.value {
        let span = name.span.clone();
        match provider::named(name, known, out) {
            Some(name) if all.contains(&name) => {
                let message = format!("provider `{name}` is listed twice");
                out.push(Diagnostic::new(span, message).hint("remove one entry"));
            }
            name => all.extend(name),
        }
    }
    (out.len() == before).then_some(all)
}

/// Reads a string, or an array of strings that is not empty.
fn words(value: &Spanned<DeValue<'_>>, what: &str, out: &mut Report) -> Vec<String> {
    let items = value.get_ref().as_array();
    let items = items.map_or_else(|| vec![value], |items| items.iter().collect());
    if items.is_empty() {
        let hint = format!("add {what}, or remove the key");
        out.push(Diagnostic::new(value.span(), "this list is empty").hint(hint));
    }
    let word = |item| Some(reader::text(item, "a string", out)?.value.to_owned());
    items.into_iter().filter_map(word).collect()
}
