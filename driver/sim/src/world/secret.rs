//! The secret that the services of a script read, and its rotation.

use executor_secret::Secrets;
use reconciler_core::desired::SecretRef;
use serde_json::json;

/// No such file is read.
pub(crate) const REFERENCE: &str = "file:/sim/key";

pub(crate) struct Secret {
    /// All drivers share it, as real ones share the file with the secrets that nodes were given.
    /// Like that of a host, it has only the values that it receives.
    pub(crate) vault: Secrets,
    /// The number of rotations so far.
    pub(crate) version: u32,
    /// The version when the last `up` was sent.
    pub(crate) sent: u32,
    /// The same for the last `up` that was confirmed.
    pub(crate) deployed: u32,
}

impl Secret {
    pub(crate) fn new() -> Self {
        let secret = Self { vault: Secrets::on_host(), version: 0, sent: 0, deployed: 0 };
        secret.publish();
        secret
    }

    pub(crate) fn rotate(&mut self) {
        self.version += 1;
        self.publish();
    }

    fn publish(&self) {
        let reference: SecretRef = REFERENCE.parse().expect("a valid reference");
        let value = format!("made-up-key-{}", self.version);
        let shipped = json!({ "reference": reference, "value": { "Ok": value }, "whole": null });
        self.vault.receive(vec![serde_json::from_value(shipped).expect("a secret as it is sent")]);
    }
}
