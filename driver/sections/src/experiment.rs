//! The keys `matrix` and `inputs` of a job.

use std::path::{Component, Path, PathBuf};

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::{At, wrong_type},
};
use executor_util::placeholder;
use reconciler_core::job::{Input, Trial, Values};
use toml::{Spanned, de::DeValue};

use super::{
    boot::check_value,
    job::{TRIALS_MAX, one_attempt_at_a_time, refuse},
    parsed_group::ParsedGroup,
};

/// The values of one variable. A number stays as it was written.
fn values(name: &At<&str>, list: &Spanned<DeValue<'_>>, out: &mut Report) -> Vec<String> {
    let entries = list.get_ref().as_array().map_or(std::slice::from_ref(list), |array| array);
    if entries.is_empty() {
        out.push(
            Diagnostic::new(list.span(), "this variable has no value").hint("list at least one"),
        );
    }
    let mut all = Vec::new();
    for entry in entries.iter().take(TRIALS_MAX as usize + 1) {
        let text = match entry.get_ref() {
            DeValue::String(text) => text.to_string(),
            DeValue::Integer(number) => number.to_string(),
            DeValue::Float(number) => number.to_string(),
            DeValue::Boolean(flag) => flag.to_string(),
            DeValue::Datetime(_) | DeValue::Array(_) | DeValue::Table(_) => {
                out.push(wrong_type(entry, "a string, a number or a boolean"));
                continue;
            }
        };
        warn_of_credential(name, &At { value: &text, span: entry.span() }, out);
        if all.contains(&text) {
            let hint = "remove it; to repeat trials, add a variable such as `SEED = [1, 2]`";
            out.push(Diagnostic::new(entry.span(), "this value is listed twice").hint(hint));
        }
        all.push(text);
    }
    all
}

/// This is never an error, because release 0.1.4 accepted such a file under every rule.
fn warn_of_credential(name: &At<&str>, value: &At<&str>, out: &mut Report) {
    let rules = out.rules;
    out.rules.warn_credentials = true;
    check_value(name, value, out);
    out.rules = rules;
}

/// Gives the group one node for each combination. Only the names are part of its revision.
pub(super) fn matrix(parsed: &mut ParsedGroup<'_>, out: &mut Report) {
    let group = parsed.section.clone();
    let table = group.sub_free("matrix", "of variables with their values", out);
    let mut trials = vec![Values::new()];
    let mut variables = Values::new();
    for (name, list) in table.entries() {
        let boot = &parsed.group.spec.boot;
        let is_name = !name.value.is_empty()
            && name.value.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        if !is_name {
            let hint = "use letters, digits and underscores";
            out.push(
                Diagnostic::new(name.span.clone(), "this is not the name of a variable").hint(hint),
            );
        } else if boot.secret_env.contains_key(name.value) {
            out.push(
                Diagnostic::new(name.span.clone(), "a secret of the group has this name")
                    .hint("rename one of them"),
            );
        }
        let values = values(&name, list, out);
        if trials.len() * values.len() > TRIALS_MAX as usize {
            return refuse(
                &group,
                "matrix",
                &format!("has more than {TRIALS_MAX} trials"),
                "list fewer values",
                out,
            );
        }
        for trial in std::mem::take(&mut trials) {
            for value in &values {
                let mut longer = trial.clone();
                longer.insert(name.value.to_owned(), value.clone());
                trials.push(longer);
            }
        }
        variables.insert(name.value.to_owned(), format!("{{matrix:{}}}", name.value));
    }
    if variables.is_empty() {
        return refuse(
            &group,
            "matrix",
            "has no variable",
            "add one, such as `SEED = [1, 2]`",
            out,
        );
    }
    refuse(
        &group,
        "count",
        "cannot be combined with `matrix`",
        "remove it; there is one node for each trial",
        out,
    );
    if group.flag("together", &mut Report::default()) {
        refuse(
            &group,
            "together",
            "cannot be combined with `matrix`",
            "write one group for each trial",
            out,
        );
    }
    let used = parsed.group.spec.boot.texts().flat_map(|text| placeholder::find(text));
    if let Some(name) =
        used.filter_map(|found| found.matrix_name()).find(|name| !variables.contains_key(*name))
    {
        let message = format!("has no variable for `{{matrix:{name}}}`");
        refuse(&group, "matrix", &message, "add it, or correct the placeholder", out);
    }
    one_attempt_at_a_time(parsed, "matrix", out);
    parsed.edit_spec(|mut spec| {
        spec.boot.env.extend(variables);
        spec
    });
    parsed.group.count = u32::try_from(trials.len()).unwrap_or(TRIALS_MAX);
    parsed.settings.trials =
        trials.into_iter().map(|values| Trial { values, is_dropped: false }).collect();
}

fn without_dots(path: &str) -> PathBuf {
    Path::new(path).components().filter(|part| *part != Component::CurDir).collect()
}

/// An input within the code keeps its place there. Any other is linked by its last name.
pub(super) fn inputs(parsed: &mut ParsedGroup<'_>, out: &mut Report) {
    let group = parsed.section.clone();
    let Some(value) = group.raw("inputs") else { return };
    let paths = if value.get_ref().is_str() {
        Vec::from_iter(group.text("inputs", out))
    } else {
        group.texts("inputs", out).map(|list| list.value).unwrap_or_default()
    };
    let has_workdir = parsed.settings.job.outputs.is_some() && parsed.settings.schedule.is_none();
    let (Some(source), true) = (parsed.group.spec.source(), has_workdir) else {
        let message = "needs a job with `boot.source` and `outputs`, and without a schedule";
        return refuse(
            &group,
            "inputs",
            message,
            "add those keys, or keep the data in a volume",
            out,
        );
    };
    for path in paths {
        let from = without_dots(path.value);
        let within = from.strip_prefix(without_dots(&source.dir)).ok().filter(|rest| {
            !rest.starts_with("~")
                && rest.components().all(|part| matches!(part, Component::Normal(_)))
        });
        let link = within.or(from.file_name().map(Path::new)).unwrap_or(Path::new(""));
        let inputs = &mut parsed.settings.job.inputs;
        let overlaps = inputs
            .iter()
            .any(|other| link.starts_with(&other.link) || Path::new(&other.link).starts_with(link));
        if link.file_name().is_none() || overlaps {
            let message = "this input would hide the code or another input";
            out.push(
                Diagnostic::new(path.span, message)
                    .hint("name a folder of its own, such as \"data\""),
            );
        }
        inputs.push(Input { from: from.display().to_string(), link: link.display().to_string() });
    }
}
