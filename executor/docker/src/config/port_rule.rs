//! The option `ports`, which maps a node's named ports to container and host ports.

use std::collections::BTreeMap;

use executor_kit::options::OptionReader;
use serde_json::Value;

/// The mapping of one port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PortRule {
    /// The container port.
    pub(crate) inside: u16,
    /// The host port, if it is fixed.
    pub(crate) outside: Option<u16>,
}

/// Reads the option `ports`.
pub(crate) fn read(reader: &mut OptionReader<'_>) -> BTreeMap<String, PortRule> {
    let hint = "for example, http = 80, or http = \"8080:80\" to fix the host port too";
    let mut rules = BTreeMap::new();
    for (name, (key, value)) in reader.members("ports") {
        let port = |text: &str| text.parse::<u16>().ok().filter(|port| *port > 0);
        let rule = match value {
            Value::Number(number) => {
                port(&number.to_string()).map(|inside| PortRule { inside, outside: None })
            }
            Value::String(text) => text.split_once(':').and_then(|(outside, inside)| {
                Some(PortRule { inside: port(inside)?, outside: Some(port(outside)?) })
            }),
            Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
        };
        match rule {
            Some(rule) => drop(rules.insert(name.to_owned(), rule)),
            None => reader.report(key, "must be a port or \"HOST:CONTAINER\"", hint),
        }
    }
    rules
}
