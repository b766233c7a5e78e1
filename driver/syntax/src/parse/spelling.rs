//! Rewrites the short spellings of a parsed file into the one form that the readers know.
//!
//! A command string becomes an array, and a number or boolean becomes a string where only text
//! makes sense. Both spellings therefore give the same revision.

use reconciler_core::redact::Redacted;
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

use super::{
    command_line::{NotPlain, split},
    version::FileVersion,
};
use crate::diagnostics::diagnostic::{Diagnostic, Report};

type Value<'d> = Spanned<DeValue<'d>>;

/// The places of commands below a group. `*` is every member of a table or an array.
const COMMANDS: [&[&str]; 9] = [
    &["autoscale", "command"],
    &["shape", "build", "command"],
    &["boot", "command"],
    &["boot", "entrypoint"],
    &["boot", "setup"],
    &["boot", "install", "command"],
    &["boot", "verify", "*", "command"],
    &["policy", "hooks", "*", "command"],
    &["policy", "probes", "*", "exec"],
];

/// The tables below a group whose values are text, and whose keys often contain dots.
const TEXTS: [&[&str]; 4] =
    [&["boot", "env"], &["boot", "sysctls"], &["shape", "labels"], &["shape", "build", "args"]];

/// The longest command that a hint repeats, in bytes.
const QUOTED_MAX: usize = 200;

/// Rewrites `root` in place, and reports the command strings that cannot be split.
pub fn normalize(root: &mut DeTable<'_>, version: FileVersion, out: &mut Report) {
    if let Some(providers) = root.get_mut("provider") {
        edit_at(providers, &["*", "program"], &mut |value| command(value, version, out));
    }
    if let Some(notify) = root.get_mut("notify") {
        edit_at(notify, &["command"], &mut |value| command(value, version, out));
    }
    if let Some(volumes) = root.get_mut("volume") {
        for key in ["before", "after"] {
            edit_at(volumes, &["*", "backup", key], &mut |value| command(value, version, out));
        }
    }
    let Some(groups) = root.get_mut("group") else { return };
    edit_at(groups, &["*"], &mut |group| {
        for path in COMMANDS {
            edit_at(group, path, &mut |value| command(value, version, out));
        }
        // As in a Dockerfile, a health check that is a string runs in a shell, so it stays whole.
        edit_at(group, &["boot", "healthcheck", "command", "*"], &mut to_text);
        for path in TEXTS {
            edit_at(group, path, &mut |table| {
                join_dotted_keys(table, out);
                edit_at(table, &["*"], &mut to_text);
            });
        }
    });
}

fn edit_at<'d>(value: &mut Value<'d>, path: &[&str], edit: &mut dyn FnMut(&mut Value<'d>)) {
    let Some((step, rest)) = path.split_first() else { return edit(value) };
    if let DeValue::Table(table) = value.get_mut() {
        let members = table.iter_mut().filter(|(key, _)| *step == "*" || key.get_ref() == step);
        members.for_each(|(_, member)| edit_at(member, rest, edit));
    } else if let (DeValue::Array(items), "*") = (value.get_mut(), *step) {
        items.iter_mut().for_each(|item| edit_at(item, rest, edit));
    }
}

/// TOML reads the unquoted key `a.b` as a table `a`. This makes it one key again.
fn join_dotted_keys(value: &mut Value<'_>, out: &mut Report) {
    let DeValue::Table(table) = value.get_mut() else { return };
    let mut members: Vec<_> = std::mem::take(table).into_iter().collect();
    while let Some((key, mut member)) = members.pop() {
        // The table of a dotted key has no place of its own, unlike one in braces.
        let is_dotted = member.span() == key.span();
        if let (DeValue::Table(inner), true) = (member.get_mut(), is_dotted) {
            members.extend(std::mem::take(inner).into_iter().map(|(rest, member)| {
                let name = format!("{}.{}", key.get_ref(), rest.get_ref());
                (Spanned::new(rest.span(), name.into()), member)
            }));
        } else if table.insert(key.clone(), member).is_some() {
            let message = format!("`{}` is set twice", key.get_ref());
            out.push(Diagnostic::new(key.span(), message).hint("remove one of them"));
        }
    }
}

/// Turns a number, boolean or date into the text that it was written as.
fn to_text(value: &mut Value<'_>) {
    let text = match value.get_ref() {
        DeValue::Integer(number) => number.to_string(),
        DeValue::Float(number) => number.to_string(),
        DeValue::Boolean(flag) => flag.to_string(),
        DeValue::Datetime(time) => time.to_string(),
        DeValue::String(_) | DeValue::Array(_) | DeValue::Table(_) => return,
    };
    *value.get_mut() = DeValue::String(text.into());
}

fn command(value: &mut Value<'_>, version: FileVersion, out: &mut Report) {
    if value.get_ref().is_array() {
        return edit_at(value, &["*"], &mut to_text);
    }
    let Some(line) = value.get_ref().as_str() else { return };
    let words = if line.contains('\0') {
        // The reader reports it.
        vec![line.to_owned()]
    } else {
        split(line, version == FileVersion::V2).unwrap_or_else(|why| {
            out.push(not_plain(value, line, &why));
            // Checking the suggested form reports its other errors now, not after the fix.
            ["sh", "-c", line].map(str::to_owned).to_vec()
        })
    };
    let span = value.span();
    let items =
        words.into_iter().map(|word| Spanned::new(span.clone(), DeValue::String(word.into())));
    *value.get_mut() = DeValue::Array(items.collect());
}

fn not_plain(value: &Value<'_>, line: &str, why: &NotPlain) -> Diagnostic {
    if let NotPlain::OddSpace(space) = why {
        let code = u32::from(*space);
        let message =
            format!("the command has the special space U+{code:04X}, which separates nothing");
        let hint = "type an ordinary space instead, or put the argument in quotes";
        return Diagnostic::new(value.span(), message).hint(hint);
    }
    let NotPlain::Shell(feature) = why else {
        let hint = "close the quote, or write the command as an array with one string per argument";
        return Diagnostic::new(value.span(), "the command has an unclosed quote").hint(hint);
    };
    // A hint is shortened and redacted, and would then be another command.
    let script = serde_json::Value::from(line).to_string();
    let is_intact = script.len() <= QUOTED_MAX && Redacted::new(&script).as_str() == script;
    let script = if is_intact { &script } else { "\"YOUR COMMAND\"" };
    Diagnostic::new(value.span(), format!("the command uses {feature}, which needs a shell"))
        .hint(format!("run it in one: [\"sh\", \"-c\", {script}]"))
}
