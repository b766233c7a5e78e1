//! A declared container network.

use alloc::{string::String, vec};

use serde::{Deserialize, Serialize};

use super::keys::{Keys, flag, text};
use crate::{desired::compact_serde::is_default, id::ProviderName};

/// The desired state of a network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NetworkSpec {
    /// The provider that holds it.
    pub provider: ProviderName,
    /// True if someone else creates and removes it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub external: bool,
    /// Its name at the backend. By default that derives from the run and the resource's name.
    #[serde(default, skip_serializing_if = "is_default")]
    pub name: Option<String>,
    /// True if its containers have no route to the outside.
    #[serde(default, skip_serializing_if = "is_default")]
    pub internal: bool,
    /// The backend's network driver.
    #[serde(default, skip_serializing_if = "is_default")]
    pub driver: Option<String>,
    /// Its addresses in CIDR notation. By default the backend chooses.
    #[serde(default, skip_serializing_if = "is_default")]
    pub subnet: Option<String>,
    /// The address of its gateway.
    #[serde(default, skip_serializing_if = "is_default")]
    pub gateway: Option<String>,
    /// True if a network of its `name` that Compose made is used as it is.
    #[serde(default, skip_serializing_if = "is_default")]
    pub adopt: bool,
}

impl NetworkSpec {
    /// A network with default settings.
    pub const fn new(provider: ProviderName) -> Self {
        Self {
            provider,
            external: false,
            name: None,
            internal: false,
            driver: None,
            subnet: None,
            gateway: None,
            adopt: false,
        }
    }

    pub(super) fn keys(&self) -> Keys {
        let Self { provider, external, name, internal, driver, subnet, gateway, adopt } = self;
        vec![
            ("compose_project", flag(*adopt)),
            ("provider", Some(text(provider))),
            ("external", flag(*external)),
            ("name", name.as_deref().map(text)),
            ("internal", flag(*internal)),
            ("driver", driver.as_deref().map(text)),
            ("subnet", subnet.as_deref().map(text)),
            ("gateway", gateway.as_deref().map(text)),
        ]
    }
}
