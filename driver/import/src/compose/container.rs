//! Resource limits, labels, and the container settings that map one to one.

use driver_project::{
    outcome::{Rank, Result},
    template::Template,
    yaml::Node,
};
use executor_secret::credential::{self, has_token, is_credential_variable};

use crate::{
    document::{Table, Value},
    variables::{Variables, resolved},
};

const MIB: u64 = 1 << 20;
const TEXTS: [&str; 4] = ["user", "hostname", "stop_signal", "runtime"];
const FLAGS: [&str; 4] = ["privileged", "read_only", "init", "tty"];
const LISTS: [&str; 5] = ["cap_add", "cap_drop", "dns", "security_opt", "group_add"];

/// Writes the keys of `shape` other than the image.
pub(super) fn shape(variables: &Variables, service: &Node, table: &mut Table) -> Result<()> {
    table.set("shape.platform", text(service.get("platform"), variables)?);
    let limits = service.section(&["deploy", "resources", "limits"])?;
    let limit =
        |key, legacy| limits.and_then(|limits| limits.get(key)).or_else(|| service.get(legacy));
    if let Some(node) = limit("cpus", "cpus") {
        table.set("shape.cpus", cpus(node, variables)?);
    }
    table.set("shape.memory", size(limit("memory", "mem_limit"), variables)?);
    table.set("shape.gpus", gpus(service, variables)?);
    let mut labels = Vec::new();
    for entry in service.entries_of("labels")? {
        let name = key(entry, variables)?;
        let value =
            if entry.is_null() { Template::default() } else { variables.template(entry)? };
        entry.accept();
        if name.starts_with("levelhead") {
            entry.skip("Levelhead sets the `levelhead*` labels itself");
        } else if !(1..=255).contains(&name.len())
            || !name.chars().all(|c| c.is_ascii_graphic() && c != '=')
        {
            entry.skip("a label's name has 1 to 255 ASCII characters, without spaces or `=`");
        } else if labels.iter().all(|(known, _)| *known != name) {
            note_credentials(&value, entry);
            labels.push((name, Value::Text(value.written())));
        }
    }
    table.set("shape.labels", Value::Table(labels));
    Ok(())
}

/// Writes the container settings in `boot`.
pub(super) fn boot(variables: &Variables, service: &Node, table: &mut Table) -> Result<()> {
    let workdir = variables.setting(service.get("working_dir"))?;
    table.set("boot.workdir", workdir.map(|path| Value::Text(path.written_without_placeholders())));
    for key in TEXTS {
        table.set(&format!("boot.{key}"), text(service.get(key), variables)?);
    }
    for key in FLAGS {
        let value = match variables.setting(service.get(key))? {
            Some(flag) if flag.as_literal().is_none() => Some(Value::Text(flag.written())),
            Some(_) => variables.flag(service.get(key))?.filter(|on| *on).map(Value::Flag),
            None => None,
        };
        table.set(&format!("boot.{key}"), value);
    }
    if variables.flag(service.get("stdin_open"))? == Some(true) {
        table.set("boot.stdin", Value::text("open"));
    }
    for key in LISTS {
        let items = service
            .items_of(key)?
            .iter()
            .filter_map(|item| text(Some(item), variables).transpose());
        table.set_list(&format!("boot.{key}"), items.collect::<Result<_>>()?);
    }
    table.set_list("boot.devices", devices(service, variables)?);
    table.set_list("boot.extra_hosts", extra_hosts(service, variables)?);
    table.set("boot.shm_size", size(service.get("shm_size"), variables)?);
    for section in ["sysctls", "ulimits"] {
        let number =
            |node| -> Result<Value> { Ok(Value::scalar(variables.template(node)?.written())) };
        let mut entries = Vec::new();
        for entry in service.entries_of(section)? {
            let value = if entry.is_map() && section == "ulimits" {
                Value::fields([
                    ("soft", Some(number(entry.require("soft")?)?)),
                    ("hard", Some(number(entry.require("hard")?)?)),
                ])
            } else {
                number(entry)?
            };
            entries.push((key(entry, variables)?, value));
        }
        table.set(&format!("boot.{section}"), Value::Table(entries));
    }
    Ok(())
}

/// Writes `boot.logging`, also from the keys of the first format.
pub(super) fn logging(variables: &Variables, service: &Node, table: &mut Table) -> Result<()> {
    let logging = service.section(&["logging"])?;
    let field =
        |key, old| logging.and_then(|logging| logging.get(key)).or_else(|| service.get(old));
    let mut options = Vec::new();
    for entry in field("options", "log_opt").map_or(Ok(&[][..]), Node::entries)? {
        entry.accept();
        let value = text(Some(entry).filter(|entry| !entry.is_null()), variables)?;
        options.extend(value.map(|value| (entry.key.clone(), value)));
    }
    let options = (!options.is_empty()).then_some(Value::Table(options));
    let driver = text(field("driver", "log_driver"), variables)?;
    table.set("boot.logging", Value::fields([("driver", driver), ("options", options)]));
    Ok(())
}

/// Says which variables of a label or config are stored as references.
pub(super) fn note_credentials(value: &Template, node: &Node) {
    for variable in value.variables() {
        let found = variable.found.as_deref().unwrap_or_default();
        let is_hidden = is_credential_variable(&variable.name, found)
            || has_token(found)
            || !credential::find(found, &mut ["", ""]).is_empty();
        if is_hidden && !found.is_empty() {
            let name = &variable.name;
            node.note_as(
                Rank::Harmless,
                format!("{name} is a credential, so only the container gets its value"),
            );
        }
    }
}

/// The key of an entry. A config file fills variables only in values.
pub(super) fn key(entry: &Node, variables: &Variables) -> Result<String> {
    Ok(resolved(&variables.parse(&entry.key, entry)?, entry, |_| true).value())
}

fn text(node: Option<&Node>, variables: &Variables) -> Result<Option<Value>> {
    Ok(variables.setting(node)?.map(|text| Value::Text(text.written())))
}

fn cpus(node: &Node, variables: &Variables) -> Result<Option<Value>> {
    let Some(cpus) = variables.setting(Some(node))? else { return Ok(None) };
    let number = cpus.value().parse::<f64>().ok();
    if number.is_some_and(|number| number <= 0.0) {
        node.skip("0 means no limit, which is the default");
        return Ok(None);
    }
    match (cpus.as_literal(), number) {
        (Some(_), Some(number)) => {
            let rounded = format!("{:.3}", number.max(0.001));
            if rounded.parse() != Ok(number) {
                node.note("rounded to three decimals");
            }
            Ok(Some(Value::scalar(rounded.trim_end_matches('0').trim_end_matches('.'))))
        }
        (Some(_), None) => Err(node.wrong_type("a number")),
        (None, _) => Ok(Some(Value::Text(cpus.written()))),
    }
}

/// Reads a size. Compose counts a number without a unit in bytes.
pub(super) fn size(node: Option<&Node>, variables: &Variables) -> Result<Option<Value>> {
    let (Some(node), Some(size)) = (node, variables.setting(node)?) else { return Ok(None) };
    Ok(size_of(&size, node))
}

pub(super) fn size_of(size: &Template, node: &Node) -> Option<Value> {
    let Ok(bytes) = size.value().trim_end_matches(['b', 'B']).parse::<i64>() else {
        return Some(Value::Text(size.written()));
    };
    let Some(bytes) = u64::try_from(bytes).ok().filter(|bytes| *bytes > 0) else {
        node.note("not imported: this size selects the default");
        return None;
    };
    resolved(size, node, |_| true);
    if bytes % MIB != 0 {
        node.note("rounded up to whole MiB");
    }
    Some(Value::Text(format!("{}M", bytes.div_ceil(MIB))))
}

/// The number of GPUs, if the service asks for a number of them and not for particular ones.
fn gpus(service: &Node, variables: &Variables) -> Result<Option<Value>> {
    let reserved = service.section(&["deploy", "resources", "reservations"])?;
    let list =
        reserved.and_then(|reserved| reserved.get("devices")).or_else(|| service.get("gpus"));
    let Some((list, [request])) = list.map(|list| (list, list.children())) else { return Ok(None) };
    let Some(count) = request.peek("count") else { return Ok(None) };
    let count = variables.template(count)?;
    if count.value().parse::<u32>().is_err() {
        return Ok(None);
    }
    list.items()?;
    for key in ["driver", "capabilities"] {
        let Some(node) = request.get(key) else { continue };
        let words = if node.is_text() { std::slice::from_ref(node) } else { node.items()? };
        for word in words {
            if !matches!(word.text()?, "nvidia" | "gpu") {
                word.skip("the engine's GPU driver is used, unless `gpu_driver` is set in [provider.docker]");
            }
        }
    }
    Ok(Some(Value::scalar(count.written())))
}

/// A later device replaces an earlier one at the same path in the container.
fn devices(service: &Node, variables: &Variables) -> Result<Vec<Value>> {
    let target = |device: &Value| {
        let Value::Text(text) = device else { return None };
        text.split(':').take(2).filter(|part| part.starts_with('/')).last().map(str::to_owned)
    };
    let mut all: Vec<Value> = Vec::new();
    for item in service.items_of("devices")? {
        let Some(device) = device(item, variables)? else { continue };
        all.retain(|earlier| target(earlier).is_none_or(|path| Some(path) != target(&device)));
        all.push(device);
    }
    Ok(all)
}

fn device(item: &Node, variables: &Variables) -> Result<Option<Value>> {
    if !item.is_map() {
        if item.text()?.contains('=') && !item.text()?.starts_with(['/', '$']) {
            item.skip("a device must be a path; for GPUs, set `shape.gpus`");
            return Ok(None);
        }
        return text(Some(item), variables);
    }
    let source = variables.template(item.require("source")?)?.written();
    let target = variables
        .setting(item.get("target"))?
        .map_or_else(|| source.clone(), |path| path.written());
    let permissions = variables
        .setting(item.get("permissions"))?
        .map_or_else(|| "rwm".to_owned(), |it| it.written());
    Ok(Some(Value::Text(format!("{source}:{target}:{permissions}"))))
}

fn extra_hosts(service: &Node, variables: &Variables) -> Result<Vec<Value>> {
    let mut all = Vec::new();
    for item in service.items_of("extra_hosts")? {
        let host = variables.template(item)?;
        if host.value().starts_with([':', '='])
            || host.value().ends_with(['='])
            || !host.value().trim_end_matches(':').contains([':', '='])
        {
            item.skip("its name or address is empty");
            continue;
        }
        let host = host.edit(|text| text.replacen('=', ":", 1).replace(['[', ']'], ""));
        all.push(Value::Text(host.written()));
    }
    Ok(all)
}
