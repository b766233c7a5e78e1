//! The keys that hold commands: `entrypoint`, `command` and `healthcheck`.

use driver_config::parse::command_line;
use driver_project::{
    meaning::is_credential,
    template::{Template, Variable},
    yaml::Node,
};

use crate::document::{Table, Value};

pub(super) fn write(service: &Node, table: &mut Table) {
    let has_command = service.get("command").is_some();
    if let Some(node) = service.get("entrypoint") {
        let words = command(node);
        if words == "true".into() || words == "false".into() {
            // As a string, that program would be read as the switch.
            table.set("boot.entrypoint", Value::list([words]));
        } else if words != Value::Absent {
            table.set("boot.entrypoint", words);
        } else if has_command {
            table.set("boot.entrypoint", Value::List(Vec::new()));
        } else {
            node.skip("without `boot.command`, the image's ENTRYPOINT always runs; set that key and `boot.entrypoint = []`");
        }
    }

    if let Some(node) = service.get("command") {
        let words = command(node);
        if words == Value::Absent && service.get("entrypoint").is_none() {
            node.note("not imported: it is empty, so the image's command is used");
        }
        table.set("boot.command", words);
    }
    table.set("boot.healthcheck", service.get("healthcheck").map(healthcheck));
}

/// Absent for an empty command. A string stays one if a config file splits it the same way.
fn command(node: &Node) -> Value {
    if !node.is_text() {
        let items = node.must_be(node.is_list(), "a string or a list").children();
        let words: Vec<_> = items.iter().map(argument).collect();
        return if words.iter().all(String::is_empty) { Value::Absent } else { Value::list(words) };
    }
    let line = node.template();
    let Some(words) = line.words() else {
        node.fail(format!("`{}` has an unclosed quote", node.key));
        return Value::Absent;
    };

    // Compose splits after it has filled the variables, and a config file before.
    let split = |text: String| Template::literal(text).words().unwrap_or_default();
    let is_same =
        words.iter().map(Template::value).eq(split(line.value()).iter().map(Template::value));
    let changes_words = |it: &Variable| {
        let is_word = split(it.value()) == [Template::literal(it.value())];
        !is_word
            && (!it.value().is_empty() || words.iter().any(|word| word.as_variable() == Some(it)))
    };
    let may_fill = |it: &Variable| !is_credential(&it.name) && !it.operator.ends_with('?');
    let line = node.fill_some(&line, |it| !is_same && changes_words(it) && may_fill(it));

    let Some(words) = line.words() else {
        node.fail(format!("a variable in `{}` has an unclosed quote", node.key));
        return Value::Absent;
    };
    let words: Vec<_> = words.iter().map(Template::written_without_placeholders).collect();
    let text = line.edit(|text| text.trim().to_owned()).written_without_placeholders();
    let is_plain = command_line::split(&text, true).is_ok_and(|read| read == words);
    if is_plain && !words.is_empty() { text.into() } else { Value::list(words) }
}

fn argument(node: &Node) -> String {
    node.template().written_without_placeholders()
}

fn healthcheck(check: &Node) -> Value {
    let test = check.as_map().one_or_more("test");
    let is_script = check.peek("test").is_some_and(Node::is_text);
    let kind = test.first().filter(|_| !is_script).map(Node::fixed);
    if check.flag_of("disable") == Some(true) || kind.as_deref() == Some("NONE") {
        check.accept();
        return "none".into();
    }

    let command = match (kind.as_deref(), test) {
        (None, _) => test.first().map(argument).into(),
        (Some("CMD"), [_, words @ ..]) => Value::list(words.iter().map(argument)),
        (Some("CMD-SHELL"), [_, script, ..]) => argument(script).into(),
        _ => {
            test[0].fail("`test` must be NONE, or CMD or CMD-SHELL followed by a command");
            Value::Absent
        }
    };

    let mut all = Value::with("command", command);
    for key in ["interval", "timeout", "retries", "start_period"] {
        // To the engine, zero means the default.
        let value = check.setting_of(key).map(|value| value.written());
        all = all.and(key, value.filter(|value| value != "0" && value != "0s").map(Value::scalar));
    }
    all
}
