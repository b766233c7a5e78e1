//! The metadata of any object, with the labels and annotations that identify the provider's own.

use serde::{Deserialize, Deserializer, de::IgnoredAny};

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Meta {
    pub name: String,
    pub uid: String,
    pub resource_version: String,
    pub generation: u64,
    pub creation_timestamp: Option<String>,
    /// The end of the grace period of a deletion.
    pub deletion_timestamp: Option<String>,
    pub labels: Labels,
    pub annotations: Annotations,
    pub owner_references: Box<[Owner]>,
    /// True for a Pod in which somebody has replaced the image of the node's container.
    #[serde(rename = "managedFields", deserialize_with = "has_edited_image")]
    pub has_edited_image: bool,
    /// In a list, the token for the next page.
    pub r#continue: Option<String>,
}

/// The fields that one client has written.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Manager {
    #[serde(rename = "fieldsV1")]
    fields: Fields,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    #[serde(rename = "f:spec")]
    spec: SpecFields,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct SpecFields {
    #[serde(rename = "f:containers")]
    containers: Containers,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Containers {
    #[serde(rename = r#"k:{"name":"node"}"#)]
    node: ContainerFields,
}

#[derive(Default, Deserialize)]
struct ContainerFields {
    #[serde(rename = "f:name")]
    name: Option<IgnoredAny>,
    #[serde(rename = "f:image")]
    image: Option<IgnoredAny>,
}

/// The client that creates a container writes its name too. A webhook's changes count as that client's,
/// so an image that a policy has rewritten is no edit.
fn has_edited_image<'de, D: Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    let managers = Option::<Vec<Manager>>::deserialize(deserializer)?.unwrap_or_default();
    let mut written = managers.iter().map(|manager| &manager.fields.spec.containers.node);

    Ok(written.any(|fields| fields.image.is_some() && fields.name.is_none()))
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Owner {
    pub controller: bool,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Labels {
    #[serde(rename = "levelhead/run")]
    pub run: String,
    #[serde(rename = "levelhead/provider")]
    pub provider: String,
    #[serde(rename = "levelhead/group")]
    pub group: String,
    #[serde(rename = "levelhead/slot")]
    pub slot: String,
    #[serde(rename = "levelhead/role")]
    pub role: String,
    #[serde(rename = "levelhead/serving")]
    pub serving: String,
    #[serde(rename = "levelhead/resource")]
    pub resource: String,
    /// The template from which a set has created a Pod.
    #[serde(rename = "controller-revision-hash")]
    pub template: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Annotations {
    #[serde(rename = "levelhead/lease")]
    pub lease: String,
    #[serde(rename = "levelhead/session")]
    pub session: String,
    #[serde(rename = "levelhead/hook")]
    pub hook: String,
    #[serde(rename = "levelhead/healing")]
    pub healing: String,
    #[serde(rename = "levelhead/serving")]
    pub serving: String,
    #[serde(rename = "levelhead/finished")]
    pub finished: String,
    #[serde(rename = "levelhead/content")]
    pub content: String,
    #[serde(rename = "levelhead/gate")]
    pub gate: String,
    /// The slot of a claim whose name cannot show it.
    #[serde(rename = "levelhead/slot")]
    pub slot: String,
}
