//! The `policy.update` table of a group, and the checks that an update could complete.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::{
        reader::{At, Section, wrong_type},
        setting::{Setting, report_conflict},
    },
};
use reconciler_core::{
    desired::{Amount, GroupKind, OnFailure, Percent, Policy, UpdateMode, UpdatePolicy},
    limits,
    time::Millis,
};
use toml::{Spanned, de::DeValue};

const AMOUNT_HINT: &str = "use a number of nodes, such as 1, or a percentage, such as \"25%\"";
/// The default of `observation` with `max_errors`, which needs time to see requests.
pub(crate) const JUDGED_OBSERVATION: Millis = Millis::from_secs(5);

/// Returns the update policy, and `progress_deadline` with its location. `settle` is `None` if it
/// was already reported as too long.
pub(crate) fn read(
    policy: &Section<'_>,
    settle: Option<&Setting>,
    out: &mut Report,
) -> (UpdatePolicy, Setting) {
    let section = policy.sub("update", &keys::UPDATE, out);
    let default = UpdatePolicy::default();
    let mode = mode(&section, out);
    let surge = amount(&section, "max_surge", out);
    let unavailable = amount(&section, "max_unavailable", out);
    if mode == UpdateMode::Recreate {
        reject_budget(surge.as_ref(), "max_surge", out);
        reject_budget(unavailable.as_ref(), "max_unavailable", out);
    }
    let max_surge = surge.as_ref().map_or(default.max_surge, |surge| surge.value);
    let max_unavailable = match &unavailable {
        Some(given) => given.value,
        // With surge, no node needs to be unavailable.
        None if !max_surge.is_zero() => Amount::Nodes(0),
        None => default.max_unavailable,
    };
    if let Some(given) = &unavailable
        && mode == UpdateMode::Rolling
        && max_surge.is_zero()
        && max_unavailable.is_zero()
    {
        let message = "`max_surge` and `max_unavailable` are both zero, so no node can be replaced";
        let problem = Diagnostic::new(given.span.clone(), message)
            .hint("set `max_unavailable = 1` or `max_surge = 1`");
        out.push(match surge {
            Some(surge) => problem.related(surge.span, "`max_surge` is zero here"),
            None => problem.label("`max_surge` is 0 by default"),
        });
    }
    let deadline = section.duration("progress_deadline", out);
    let deadline = Setting::new("progress_deadline", deadline.as_ref(), default.progress_deadline);
    deadline.reject_zero("every update would fail immediately", out);
    let observation = section.duration("observation", out);
    let is_judged = section.raw("max_errors").is_some();
    let usual = if is_judged { JUDGED_OBSERVATION } else { default.observation };
    let observation = Setting::new("observation", observation.as_ref(), usual);
    if observation.value >= deadline.value && deadline.value.get() > 0 {
        let message = "`progress_deadline` must be longer than `observation`";
        report_conflict(&observation, &deadline, message, out);
    }
    let late = |settle: &&Setting| settle.value >= deadline.value && deadline.value.get() > 0;
    if let Some(settle) = settle.filter(late) {
        let message = "`progress_deadline` must be longer than `settle`";
        report_conflict(settle, &deadline, message, out);
    }
    let update = UpdatePolicy {
        mode,
        max_surge,
        max_unavailable,
        progress_deadline: deadline.value,
        observation: observation.value,
        on_failure: on_failure(&section, out),
    };
    (update, deadline)
}

/// Reads `policy.update.canary` of a group whose `policy` has been read.
pub(crate) fn canary(group: &Section<'_>, policy: &Policy, out: &mut Report) -> Option<u32> {
    let quiet = &mut Report::default();
    let update = group.sub_free("policy", "", quiet).sub_free("update", "", quiet);
    let nodes =
        update.whole("canary", 0..=limits::GROUP_COUNT_MAX, out).filter(|it| it.value > 0)?;
    let (message, hint) = match (policy.kind, policy.update.mode) {
        (GroupKind::Service, UpdateMode::Rolling) => {
            let scaled = group.sub_free("autoscale", "", quiet).whole("max", 0..=u32::MAX, quiet);
            let count =
                scaled.or(group.whole("count", 0..=u32::MAX, quiet)).map_or(1, |count| count.value);
            if (1..=nodes.value).contains(&count) {
                let message = format!(
                    "the update will not pause, because `canary` covers all {count} node(s)"
                );
                out.warn(
                    Diagnostic::new(nodes.span, message).hint("make `count` larger than `canary`"),
                );
            }
            return Some(nodes.value);
        }
        (GroupKind::Service, UpdateMode::Recreate) => {
            ("`canary` has no effect in `recreate` mode", "remove it, or use `mode = \"rolling\"`")
        }
        (GroupKind::Job, _) => ("`canary` is only for services", "remove it"),
    };
    out.push(Diagnostic::new(nodes.span, message).hint(hint));
    None
}

/// Reads `policy.update.max_errors` of a group whose `policy` has been read.
pub(crate) fn max_errors(
    group: &Section<'_>,
    policy: &Policy,
    out: &mut Report,
) -> Option<Percent> {
    const HINT: &str = "use a percentage from \"0%\" to \"100%\", such as \"5%\" or \"0.5%\"";
    let quiet = &mut Report::default();
    let value =
        group.sub_free("policy", "", quiet).sub_free("update", "", quiet).raw("max_errors")?;
    let Some(text) = value.get_ref().as_str() else {
        out.push(wrong_type(value, "a percentage").hint(HINT));
        return None;
    };
    let (message, hint) = match hundredths(text) {
        Some(_) if policy.kind == GroupKind::Job => {
            ("`max_errors` is only for services".to_owned(), "remove it")
        }
        Some(share @ 0..=10_000) => return Some(Percent::from_hundredths(share)),
        Some(_) | None => (format!("`max_errors` is not a valid percentage: {text:?}"), HINT),
    };
    out.push(Diagnostic::new(value.span(), message).hint(hint));
    None
}

/// Reads `policy.update.judge_for`. Zero turns it off.
pub(crate) fn judge_for(group: &Section<'_>, out: &mut Report) -> Option<Millis> {
    let quiet = &mut Report::default();
    let policy = group.sub_free("policy", "", quiet);
    let update = policy.sub_free("update", "", quiet);
    let time = update.duration("judge_for", out).filter(|time| time.value > Millis::ZERO)?;
    Some(time.value)
}

/// Reads a percentage with up to two decimals.
fn hundredths(text: &str) -> Option<u32> {
    let number = text.trim().strip_suffix('%')?.trim_end();
    let (whole, decimals) = number.split_once('.').unwrap_or((number, ""));
    if decimals.len() > 2 || (whole.is_empty() && decimals.is_empty()) {
        return None;
    }
    format!("{whole}{decimals:0<2}").parse().ok()
}

fn mode(section: &Section<'_>, out: &mut Report) -> UpdateMode {
    let Some(mode) = section.text("mode", out) else { return UpdateMode::default() };
    match mode.value {
        "rolling" => UpdateMode::Rolling,
        "recreate" => UpdateMode::Recreate,
        other => {
            let message = format!("unknown update mode `{other}`");
            let hint = "use \"rolling\" or \"recreate\"";
            out.push(Diagnostic::new(mode.span, message).hint(hint));
            UpdateMode::default()
        }
    }
}

fn on_failure(section: &Section<'_>, out: &mut Report) -> OnFailure {
    let Some(text) = section.text("on_failure", out) else { return OnFailure::default() };
    match text.value {
        "rollback" => OnFailure::Rollback,
        "hold" => OnFailure::Hold,
        other => {
            let message = format!("unknown value `{other}` for `on_failure`");
            let hint = "use \"rollback\" or \"hold\"";
            out.push(Diagnostic::new(text.span, message).hint(hint));
            OnFailure::default()
        }
    }
}

/// Reports `max_surge` or `max_unavailable` in `recreate` mode, which would ignore them.
fn reject_budget(given: Option<&At<Amount>>, key: &str, out: &mut Report) {
    if let Some(given) = given {
        let message = format!("`{key}` has no effect in `recreate` mode");
        let hint = format!("remove `{key}`, or use `mode = \"rolling\"`");
        out.push(Diagnostic::new(given.span.clone(), message).hint(hint));
    }
}

/// Reads a number of nodes, or a percentage of the group such as `"25%"`.
fn amount(section: &Section<'_>, key: &str, out: &mut Report) -> Option<At<Amount>> {
    let value = section.raw(key)?;
    match value.get_ref() {
        DeValue::Integer(_) => {
            let nodes = section.whole(key, 0..=limits::GROUP_COUNT_MAX, out)?;
            Some(At { value: Amount::Nodes(nodes.value), span: nodes.span })
        }
        DeValue::String(text) => percent(key, text, value, out),
        DeValue::Float(_)
        | DeValue::Boolean(_)
        | DeValue::Datetime(_)
        | DeValue::Array(_)
        | DeValue::Table(_) => {
            out.push(wrong_type(value, "an integer or a percentage").hint(AMOUNT_HINT));
            None
        }
    }
}

fn percent(
    key: &str,
    text: &str,
    value: &Spanned<DeValue<'_>>,
    out: &mut Report,
) -> Option<At<Amount>> {
    let digits = text.trim().strip_suffix('%').map(str::trim_end);
    let digits = digits.filter(|d| !d.is_empty() && d.bytes().all(|b| b.is_ascii_digit()));
    let share = digits.map(|digits| digits.parse::<u32>().unwrap_or(u32::MAX));
    if share.is_some_and(|share| share > 100) {
        let message = format!("`{key}` is more than 100%: `{text}`");
        let hint = "use a percentage from \"0%\" to \"100%\"";
        out.push(Diagnostic::new(value.span(), message).hint(hint));
        return None;
    }
    if share.is_none() {
        let message = format!("`{key}` is not a valid percentage: `{text}`");
        out.push(Diagnostic::new(value.span(), message).hint(AMOUNT_HINT));
    }
    share.map(|share| At { value: Amount::Percent(share), span: value.span() })
}
