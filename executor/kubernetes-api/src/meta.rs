//! The metadata of any object, with the labels and annotations that identify the provider's own.

use serde::Deserialize;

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
    /// In a list, the token for the next page.
    pub r#continue: Option<String>,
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
