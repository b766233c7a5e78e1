//! The rules in which the kinds of resource differ.

use crate::desired::ResourceSpec;

/// How one kind of resource is reconciled.
pub trait Kind {
    /// True if it holds data. It is then removed only after a confirmed deletion, and is not
    /// created again when it is lost, because its nodes would start with empty data.
    fn holds_data(&self) -> bool {
        false
    }

    /// True if it can change to `next` while nodes use it. Otherwise it is removed after its last
    /// node, and created again.
    fn can_update_to(&self, next: &ResourceSpec) -> bool;
}

impl Kind for crate::desired::NetworkSpec {
    fn can_update_to(&self, next: &ResourceSpec) -> bool {
        next.as_network() == Some(self)
    }
}

impl Kind for crate::desired::ServiceSpec {
    fn can_update_to(&self, _next: &ResourceSpec) -> bool {
        true
    }
}

impl Kind for crate::desired::DnsSpec {
    fn can_update_to(&self, _next: &ResourceSpec) -> bool {
        true
    }
}

impl Kind for crate::desired::VolumeSpec {
    /// The data of an external volume is not Levelhead's, and removing it only drops its record.
    fn holds_data(&self) -> bool {
        !self.external
    }

    fn can_update_to(&self, next: &ResourceSpec) -> bool {
        let per_slot = |volume: &Self| volume.access == crate::desired::VolumeAccess::PerSlot;
        next.as_volume().is_some_and(|next| {
            next.copy_of == self.copy_of
                && (&next.provider, &next.site, &next.name, next.external, per_slot(next))
                    == (&self.provider, &self.site, &self.name, self.external, per_slot(self))
        })
    }
}

/// The rules for `spec`.
pub fn of(spec: &ResourceSpec) -> &dyn Kind {
    match spec {
        ResourceSpec::Network(network) => network,
        ResourceSpec::Volume(volume) => volume,
        ResourceSpec::Service(service) => service,
        ResourceSpec::Dns(dns) => dns,
    }
}
