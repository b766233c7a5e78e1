//! Tolerant decoding of container listings and inspections.
//!
//! bollard's models have closed enums, so one unknown value would make a whole response unreadable.

use bollard::models::{ContainerInspectResponse, ContainerSummary};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::error::EngineError;

/// Decodes each entry of a listing field by field. A field that cannot be read is `None`.
pub(super) fn listing(response: &Value) -> Result<Vec<ContainerSummary>, EngineError> {
    let entries = response.as_array();
    let entries =
        entries.ok_or_else(|| EngineError::BadResponse("the listing is not a list".into()))?;
    let summary = |entry: &Value| ContainerSummary {
        id: field(entry, "Id"),
        names: field(entry, "Names"),
        image_id: field(entry, "ImageID"),
        created: field(entry, "Created"),
        labels: field(entry, "Labels"),
        state: state(entry.get("State")),
        status: field(entry, "Status"),
        network_settings: field(entry, "NetworkSettings"),
        ..ContainerSummary::default()
    };
    Ok(entries.iter().map(summary).collect())
}

/// Decodes an inspection. An unknown state is `None`, and unreadable health is dropped.
pub(super) fn inspection(mut response: Value) -> Result<ContainerInspectResponse, EngineError> {
    let status = state(response.pointer("/State/Status"));
    let health = response.get("State").and_then(|state| field(state, "Health"));
    for (parent, name) in [("", "HostConfig"), ("/State", "Status"), ("/State", "Health")] {
        if let Some(Value::Object(members)) = response.pointer_mut(parent) {
            members.remove(name);
        }
    }
    let mut container: ContainerInspectResponse = serde_json::from_value(response)
        .map_err(|error| EngineError::BadResponse(error.to_string()))?;
    if let Some(state) = &mut container.state {
        (state.status, state.health) = (status, health);
    }
    Ok(container)
}

fn field<T: DeserializeOwned>(object: &Value, name: &str) -> Option<T> {
    T::deserialize(object.get(name)?).ok()
}

/// Reads a container state. Podman's own states become their Docker equivalents.
fn state<T: DeserializeOwned>(value: Option<&Value>) -> Option<T> {
    let name = match value?.as_str()? {
        "stopped" => "exited",
        "configured" | "initialized" => "created",
        other => other,
    };
    T::deserialize(Value::from(name)).ok()
}
