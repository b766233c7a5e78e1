//! Resource limits, labels, and the container settings that map one to one.

use driver_project::{template::Template, yaml::Node};

use super::merge::keep_last;
use crate::document::{Table, Value};

const MIB: u64 = 1 << 20;

/// Writes the keys of `shape` other than the image.
pub(super) fn shape(service: &Node, table: &mut Table) {
    let limits = service.get_at(&["deploy", "resources", "limits"]).map(Node::as_map);
    let limit = |key, old| limits.and_then(|all| all.get(key)).or_else(|| service.get(old));
    table.set("shape.platform", service.setting_of("platform"));
    table.set("shape.cpus", limit("cpus", "cpus").and_then(cpus));
    table.set("shape.memory", limit("memory", "mem_limit").and_then(size));
    table.set("shape.gpus", gpus(service));

    let mut labels = Vec::new();
    for entry in service.entries_of("labels") {
        let name = entry.fixed_key();
        let value = if entry.is_null() { Template::default() } else { entry.template() };
        let is_plain = name.chars().all(|c| c.is_ascii_graphic() && c != '=');
        entry.accept();
        if !(1..=255).contains(&name.len()) || !is_plain || name.starts_with("levelhead") {
            entry.skip("a label's name has 1 to 255 ASCII characters, without spaces or `=`, and does not start with `levelhead`");
        } else if labels.iter().all(|(known, _)| *known != name) {
            labels.push((name, value));
        }
    }
    table.set("shape.labels", Value::table(labels));
}

/// Writes the container settings in `boot`.
pub(super) fn boot(service: &Node, table: &mut Table) {
    let workdir = service.setting_of("working_dir");
    table.set("boot.workdir", workdir.map(|path| path.written_without_placeholders()));
    for key in ["user", "hostname", "stop_signal", "runtime"] {
        table.set(&format!("boot.{key}"), service.setting_of(key));
    }
    for key in ["privileged", "read_only", "init", "tty"] {
        match service.setting_of(key).filter(|flag| flag.as_literal().is_none()) {
            Some(variable) => table.set(&format!("boot.{key}"), variable),
            None => table.set(&format!("boot.{key}"), service.flag_of(key).filter(|on| *on)),
        }
    }
    table.set("boot.stdin", (service.flag_of("stdin_open") == Some(true)).then_some("open"));

    for key in ["cap_add", "cap_drop", "dns", "security_opt", "group_add"] {
        let items = service.items_of(key).iter().filter_map(Node::setting);
        table.set(&format!("boot.{key}"), Value::list(items));
    }
    table.set("boot.devices", Value::list(devices(service)));
    let hosts = service.items_of("extra_hosts").iter().filter_map(extra_host);
    table.set("boot.extra_hosts", Value::list(hosts));
    table.set("boot.shm_size", service.get("shm_size").and_then(size));

    let sysctls = service.entries_of("sysctls").iter();
    table
        .set("boot.sysctls", Value::table(sysctls.map(|entry| (entry.fixed_key(), number(entry)))));
    let ulimits = service.entries_of("ulimits").iter();
    table
        .set("boot.ulimits", Value::table(ulimits.map(|entry| (entry.fixed_key(), ulimit(entry)))));
    table.set("boot.logging", logging(service));
}

fn number(node: &Node) -> Value {
    Value::scalar(node.template().written())
}

fn ulimit(entry: &Node) -> Value {
    if !entry.is_map() {
        return number(entry);
    }
    Value::table(["soft", "hard"].map(|key| (key, number(entry.require(key)))))
}

/// Also reads the keys of the first format.
fn logging(service: &Node) -> Value {
    let field = |key, old| service.get_at(&["logging", key]).or_else(|| service.get(old));
    let mut options = Value::Absent;
    if let Some(given) = field("options", "log_opt") {
        let entries = given.as_map().children().iter();
        options = Value::table(entries.map(|entry| (&entry.key, given.setting_of(&entry.key))));
    }
    Value::with("driver", field("driver", "log_driver").and_then(Node::setting))
        .and("options", options)
}

fn cpus(node: &Node) -> Option<Value> {
    let cpus = node.setting()?;
    let number = cpus.value().parse::<f64>().ok();
    if number.is_some_and(|number| number <= 0.0) {
        node.skip("0 means no limit, which is the default");
        return None;
    }
    if cpus.as_literal().is_none() {
        return Some(cpus.into());
    }

    node.must_be(number.is_some(), "a number");
    let rounded = format!("{:.3}", number?.max(0.001));
    Some(Value::scalar(rounded.trim_end_matches('0').trim_end_matches('.')))
}

pub(super) fn size(node: &Node) -> Option<String> {
    size_of(&node.setting()?, node)
}

/// Compose counts a number without a unit in bytes.
pub(super) fn size_of(size: &Template, node: &Node) -> Option<String> {
    let Ok(bytes) = size.value().trim_end_matches(['b', 'B']).parse::<i64>() else {
        return Some(size.written());
    };
    let Ok(bytes @ 1..) = u64::try_from(bytes) else {
        node.note("not imported: this size selects the default");
        return None;
    };

    node.fill(size);
    Some(format!("{}M", bytes.div_ceil(MIB)))
}

/// The number of GPUs, if the service asks for a number of them and not for particular ones.
fn gpus(service: &Node) -> Option<Value> {
    let reserved = service.get_at(&["deploy", "resources", "reservations", "devices"]);
    let list = reserved.or_else(|| service.get("gpus"))?;
    let [request] = list.children() else { return None };
    let count = request.peek("count")?.template();
    count.value().parse::<u32>().ok()?;

    list.items();
    for word in ["driver", "capabilities"].iter().flat_map(|key| request.one_or_more(key)) {
        if !matches!(word.text(), "nvidia" | "gpu") {
            word.skip("the engine's GPU driver is used, unless [provider.docker] has `gpu_driver`");
        }
    }
    Some(Value::scalar(count.written()))
}

/// A later device replaces an earlier one at the same path in the container.
fn devices(service: &Node) -> Vec<String> {
    let mut all: Vec<_> = service.items_of("devices").iter().filter_map(device).collect();
    keep_last(&mut all, |device| {
        let target = device.split(':').take(2).filter(|part| part.starts_with('/')).last();
        target.unwrap_or(device).to_owned()
    });
    all
}

fn device(item: &Node) -> Option<String> {
    if item.is_map() {
        let source = item.require("source").template();
        let target = item.setting_of("target").unwrap_or(source.clone());
        let permissions = item.setting_of("permissions").unwrap_or(Template::literal("rwm"));
        return Some([source, target, permissions].map(|part| part.written()).join(":"));
    }
    if item.text().contains('=') && !item.text().starts_with(['/', '$']) {
        item.skip("a device must be a path; for GPUs, set `shape.gpus`");
        return None;
    }
    Some(item.setting()?.written())
}

fn extra_host(item: &Node) -> Option<Template> {
    let host = item.template().edit(|text| text.replacen('=', ":", 1).replace(['[', ']'], ""));
    let value = host.value();
    let (name, address) = value.split_once([':', '=']).unwrap_or_default();
    if name.is_empty() || address.is_empty() {
        item.skip("its name or address is empty");
        return None;
    }
    Some(host)
}
