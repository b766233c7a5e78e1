//! Compares an object with the fields that Levelhead has set. Fields that others add do not count.

use serde_json::{Value, json};

/// True if `found` has everything of `wanted`. Any other key in a selector would change its meaning.
pub(super) fn is_intact(wanted: &Value, found: &Value) -> bool {
    match wanted {
        Value::Null => true,
        Value::Object(fields) => fields.iter().all(|(name, value)| {
            if name == "selector" { found[name] == *value } else { is_intact(value, &found[name]) }
        }),
        Value::Array(items) => {
            let others = found.as_array().map(Vec::as_slice).unwrap_or_default();
            items.iter().all(|item| others.iter().any(|other| is_intact(item, other)))
        }
        Value::Bool(_) | Value::Number(_) | Value::String(_) => wanted == found,
    }
}

/// The patch that gives an object the fields of `spec`, and exactly its selector.
pub(super) fn patch(mut spec: Value) -> Value {
    // That of a budget is always replaced as a whole.
    if spec["selector"].is_object() && spec["selector"].get("matchLabels").is_none() {
        spec["selector"]["$patch"] = "replace".into();
    }
    json!({"spec": spec})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_of_our_fields_is_drift() {
        let wanted = json!({"selector": {"a": "1"}, "ports": [{"port": 80}], "tls": null});
        let ports = json!([{"port": 9}, {"port": 80, "nodePort": 3}]);
        assert!(is_intact(&wanted, &json!({"selector": {"a": "1"}, "ports": ports, "type": "X"})));

        for found in [
            json!({"selector": {"a": "1", "b": "2"}, "ports": ports}),
            json!({"selector": {"a": "1"}, "ports": [{"port": 81}]}),
            json!({"selector": {"a": "1"}}),
        ] {
            assert!(!is_intact(&wanted, &found), "{found}");
        }
    }
}
