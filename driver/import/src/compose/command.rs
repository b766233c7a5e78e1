//! The keys that hold commands: `entrypoint`, `command` and `healthcheck`.

use std::collections::BTreeSet;

use driver_config::parse::command_line;
use driver_project::{
    meaning::is_credential,
    outcome::Result,
    template::{Template, Variable},
    yaml::Node,
};
use reconciler_core::tree::CollectTree as _;

use crate::{
    document::{Table, Value},
    variables::{Variables, resolved},
};

pub(super) fn write(variables: &Variables, service: &Node, table: &mut Table) -> Result<()> {
    if let Some(entrypoint) = service.get("entrypoint") {
        match command(entrypoint, variables)? {
            None if service.get("command").is_none() => {
                entrypoint.skip("without `boot.command`, the image's ENTRYPOINT always runs; set that key and `boot.entrypoint = []`");
            }
            // As a string, the program `true` would be read as the switch.
            Some(Value::Text(program)) if program.parse::<bool>().is_ok() => {
                table.set_list("boot.entrypoint", vec![Value::Text(program)]);
            }
            words => table.set("boot.entrypoint", words.unwrap_or(Value::List(Vec::new()))),
        }
    }
    if let Some(node) = service.get("command") {
        let command = command(node, variables)?;
        if command.is_none() && service.get("entrypoint").is_none() {
            node.note("not imported: it is empty, so the image's command is used");
        }
        table.set("boot.command", command);
    }
    if let Some(check) = service.section(&["healthcheck"])? {
        table.set("boot.healthcheck", healthcheck(check, variables)?);
    }
    Ok(())
}

/// Returns `None` for an empty command. A string stays one if a config file splits it the same way.
fn command(node: &Node, variables: &Variables) -> Result<Option<Value>> {
    if !node.is_text() {
        let words =
            arguments(node.items().or(Err(node.wrong_type("a string or a list")))?, variables)?;
        let is_empty = words.iter().all(|word| *word == Value::text(""));
        return Ok((!is_empty).then_some(Value::List(words)));
    }
    let line = variables.template(node)?;
    // Compose splits after it has filled the variables, and a config file before.
    let split = |line: &Template| {
        line.words().ok_or_else(|| node.error(format!("`{}` has an unclosed quote", node.key)))
    };
    let now = Template::literal(line.value()).words().unwrap_or_default();
    let same = split(&line)?.iter().map(Template::value).eq(now.iter().map(Template::value));
    let is_word = |it: &Variable| {
        Template::literal(it.value())
            .words()
            .is_some_and(|words| words == [Template::literal(it.value())])
    };
    let stands_alone: BTreeSet<String> = split(&line)?
        .iter()
        .filter_map(|word| Some(word.as_variable()?.name.clone()))
        .collect_tree();
    let changes_words =
        |it: &Variable| !is_word(it) && (!it.value().is_empty() || stands_alone.contains(&it.name));
    let line = resolved(&line, node, |it| {
        !same && changes_words(it) && !is_credential(&it.name) && !it.operator.ends_with('?')
    });
    let words: Vec<String> =
        split(&line)?.iter().map(Template::written_without_placeholders).collect();
    let text = line.edit(|text| text.trim().to_owned()).written_without_placeholders();
    Ok(if words.is_empty() {
        None
    } else if command_line::split(&text, true).is_ok_and(|read| read == words) {
        Some(Value::Text(text))
    } else {
        Some(Value::List(words.into_iter().map(Value::Text).collect()))
    })
}

fn arguments(items: &[Node], variables: &Variables) -> Result<Vec<Value>> {
    items
        .iter()
        .map(|item| Ok(Value::Text(variables.template(item)?.written_without_placeholders())))
        .collect()
}

fn healthcheck(check: &Node, variables: &Variables) -> Result<Value> {
    let test = check.get("test");
    let first = test.and_then(|test| test.children().first());
    let kind = first.map(|first| variables.fixed(first)).transpose()?;
    if variables.flag(check.get("disable"))? == Some(true) || kind.as_deref() == Some("NONE") {
        check.accept();
        return Ok(Value::text("none"));
    }
    let command = match test {
        Some(test) if test.is_text() => {
            Some(Value::Text(variables.template(test)?.written_without_placeholders()))
        }
        Some(test) => match (kind.as_deref(), test.items()?) {
            (Some("CMD"), [_, rest @ ..]) => Some(Value::List(arguments(rest, variables)?)),
            (Some("CMD-SHELL"), [_, script, ignored @ ..]) => {
                for item in ignored {
                    item.skip("the shell runs only the first string after CMD-SHELL");
                }
                Some(Value::Text(variables.template(script)?.written_without_placeholders()))
            }
            (None, _) => None,
            (Some(_), _) => {
                return Err(
                    test.error("`test` must be NONE, or CMD or CMD-SHELL followed by a command")
                );
            }
        },
        None => None,
    };
    let setting = |key| -> Result<Option<Value>> {
        // To the engine, zero means the default.
        let value = variables
            .setting(check.get(key))?
            .filter(|value| !matches!(value.as_literal(), Some("0" | "0s")));
        Ok(value.map(|value| Value::scalar(value.written())))
    };
    Ok(Value::fields([
        ("command", command),
        ("interval", setting("interval")?),
        ("timeout", setting("timeout")?),
        ("retries", setting("retries")?),
        ("start_period", setting("start_period")?),
    ]))
}
