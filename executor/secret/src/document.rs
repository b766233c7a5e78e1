//! Finds a plaintext credential in a document of the journal.

use serde_json::Value;

use super::credential;

/// The keys that lead to the first credential.
pub fn place_in(value: &Value) -> Option<Vec<&str>> {
    match value {
        Value::Object(fields) => fields.iter().find_map(|(key, value)| {
            let mut path = named(key, value).map(|name| vec![name]).or_else(|| place_in(value))?;
            path.insert(0, key.as_str());
            Some(path)
        }),
        Value::Array(items) => {
            let mut before = ["", ""];
            let mut words = items.iter().filter_map(Value::as_str);
            let has_one = words.any(|word| !credential::find(word, &mut before).is_empty());
            has_one.then(Vec::new).or_else(|| items.iter().find_map(place_in))
        }
        Value::String(text) => (!credential::find(text, &mut ["", ""]).is_empty()).then(Vec::new),
        Value::Null | Value::Bool(_) | Value::Number(_) => None,
    }
}

/// The first variable or header in `table` whose name says that it is a credential.
fn named<'a>(key: &str, table: &'a Value) -> Option<&'a str> {
    let is_credential = match key {
        "env" => credential::is_credential_variable,
        "headers" => credential::is_in_header,
        _ => return None,
    };
    let is_literal = |text: &&str| executor_util::placeholder::find(text).next().is_none();
    table.as_object()?.iter().find_map(|(name, value)| {
        is_credential(name, value.as_str().filter(is_literal)?).then_some(name.as_str())
    })
}
