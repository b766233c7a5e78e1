//! The `[[guardrail]]` tables, which forbid certain plans or require extra confirmation.

use std::collections::BTreeSet;

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::{listed, nearest},
    },
    keys,
    parse::reader::{Section, wrong_type},
};
use reconciler_core::{
    desired::{Demand, GuardedAction, Guardrail, RunNodeGroupSpec},
    id::GroupId,
    limits,
};
use toml::{Spanned, de::DeValue};

pub fn read(root: &Section<'_>, groups: &[RunNodeGroupSpec], out: &mut Report) -> Vec<Guardrail> {
    let Some(value) = root.raw("guardrail") else { return Vec::new() };
    let DeValue::Array(items) = value.get_ref() else {
        let wrong = wrong_type(value, "an array of tables");
        out.push(wrong.hint("start each guardrail with [[guardrail]]"));
        return Vec::new();
    };
    if items.len() > limits::GUARDRAILS_MAX {
        let message = format!("too many guardrails: {}", items.len());
        let hint = format!("at most {} are allowed", limits::GUARDRAILS_MAX);
        out.push(Diagnostic::new(value.span(), message).hint(hint));
    }
    items
        .iter()
        .take(limits::GUARDRAILS_MAX)
        .filter_map(|item| read_guardrail(item, groups, out))
        .collect()
}

fn read_guardrail(
    value: &Spanned<DeValue<'_>>,
    groups: &[RunNodeGroupSpec],
    out: &mut Report,
) -> Option<Guardrail> {
    let before = out.len();
    let section = Section::open(value, &keys::GUARDRAIL, out);
    section.require("reason", "add a `reason` to show when the guardrail applies", out);
    let reason = reason(&section, out);
    let group = group(&section, groups, out);
    let deny = deny(&section, out);
    let confirm = confirm(&section, out);
    let max_destroy = section.whole("max_destroy", 0..=limits::GROUP_COUNT_MAX, out);
    let rules = ["deny", "confirm", "max_destroy"];
    if out.len() == before && rules.iter().all(|key| section.raw(key).is_none()) {
        let hint = "add `deny`, `confirm` or `max_destroy`";
        out.push(Diagnostic::new(section.span.clone(), "the guardrail has no rule").hint(hint));
    }
    let max_destroy = max_destroy.map(|at| at.value);
    (out.len() == before).then_some(Guardrail {
        group,
        deny,
        confirm,
        max_destroy,
        reason: reason?,
    })
}

fn reason(section: &Section<'_>, out: &mut Report) -> Option<String> {
    let text = section.text("reason", out)?;
    let long = text.value.len() > limits::GUARDRAIL_REASON_LEN_MAX;
    if text.value.trim().is_empty() || long || text.value.chars().any(char::is_control) {
        let most = limits::GUARDRAIL_REASON_LEN_MAX;
        let message = "`reason` is empty, has several lines, or is too long";
        let hint = format!("write one line of at most {most} bytes");
        out.push(Diagnostic::new(text.span, message).hint(hint));
        return None;
    }
    Some(text.value.to_owned())
}

fn group(section: &Section<'_>, groups: &[RunNodeGroupSpec], out: &mut Report) -> Option<GroupId> {
    let text = section.text("group", out)?;
    let known = groups.iter().find(|spec| spec.group.as_str() == text.value);
    if known.is_none() {
        let message = format!("unknown group `{}`", text.value);
        let names = || groups.iter().map(|spec| spec.group.as_str());
        let hint = match nearest(text.value, names()) {
            Some(near) => format!("did you mean `{near}`?"),
            None => {
                format!("remove `group` to cover the whole run, or use one of {}", listed(names()))
            }
        };
        // The group may be declared but invalid, in which case it is not in `groups`.
        out.push(Diagnostic::new(text.span, message).hint(hint).doubtful());
    }
    known.map(|spec| spec.group.clone())
}

fn deny(section: &Section<'_>, out: &mut Report) -> BTreeSet<GuardedAction> {
    let Some(list) = section.texts("deny", out) else { return BTreeSet::new() };
    let mut denied = BTreeSet::new();
    if list.value.is_empty() {
        let hint = format!(
            "remove `deny`, or list any of {}",
            listed(GuardedAction::ALL.map(GuardedAction::as_str))
        );
        out.push(Diagnostic::new(list.span.clone(), "`deny` is empty").hint(hint));
    }
    for text in list.value {
        if let Some(action) =
            GuardedAction::ALL.into_iter().find(|action| action.as_str() == text.value)
        {
            denied.insert(action);
        } else {
            let message = format!("unknown action `{}`", text.value);
            let hint = format!(
                "expected one of {}",
                listed(GuardedAction::ALL.map(GuardedAction::as_str))
            );
            out.push(Diagnostic::new(text.span, message).hint(hint));
        }
    }
    denied
}

fn confirm(section: &Section<'_>, out: &mut Report) -> Option<Demand> {
    let text = section.text("confirm", out)?;
    match text.value {
        "yes" => Some(Demand::Yes),
        "name" => Some(Demand::Name),
        other => {
            let message = format!("unknown value `{other}` for `confirm`");
            let hint =
                "use \"yes\" (require an explicit yes) or \"name\" (require the group's name)";
            out.push(Diagnostic::new(text.span, message).hint(hint));
            None
        }
    }
}
