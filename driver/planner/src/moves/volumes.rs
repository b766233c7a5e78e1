//! Plans `volume move`, and words its refusals.

use std::collections::BTreeSet;

use driver_protocol::{Edit, Refusal, RefusalKind, refusal::refuse};
use reconciler_core::{
    desired::ClusterShape,
    id::ResourceName,
    observed::ClusterState,
    tree::CollectTree as _,
    volume_move::{self, MoveRefusal, MoveRequest},
};

use crate::state::StateRef;

impl StateRef<'_> {
    pub(crate) fn with_volume_moved(&self, request: &MoveRequest) -> Result<ClusterShape, Refusal> {
        volume_move::begin(self.cluster, self.shape, request).map_err(|why| refusal(request, &why))
    }

    /// Refuses any other edit of the volumes that are moving, and a deploy of their groups.
    pub(crate) fn refuse_during_move(
        &self,
        edit: &Edit,
        target: &ClusterShape,
    ) -> Result<(), Refusal> {
        if matches!(edit, Edit::MoveVolume(_)) {
            return Ok(());
        }
        let Some(open) = volume_move::disturbed(self.cluster, self.shape, target) else {
            return Ok(());
        };
        let Some(volume) = open.volumes.first() else { return Ok(()) };
        let message = format!("volume `{volume}` is moving to host {}", open.to);
        Err(refuse(RefusalKind::Busy, message).with_hint(wait_for(volume, &open.to)))
    }
}

/// The old copies that the move in `target` replaces. Its plan deletes them.
pub(crate) fn replaced_copies(
    cluster: &ClusterState,
    target: &ClusterShape,
) -> BTreeSet<ResourceName> {
    let open = target.volume_moves.open.iter();
    let copies = open.flat_map(|open| volume_move::copies_in_the_way(cluster, open));
    copies.map(|id| id.name.clone()).collect_tree()
}

pub fn wait_for(volume: &ResourceName, to: &str) -> String {
    format!("wait for that with `levelhead volume move {volume} {to}`, and repeat this")
}

fn refusal(MoveRequest { volume, to, .. }: &MoveRequest, why: &MoveRefusal) -> Refusal {
    use RefusalKind::{Busy, Forbidden, Invalid};
    let (kind, hint) = match why {
        MoveRefusal::Undeclared => (Invalid, "levelhead volume list".to_owned()),
        MoveRefusal::NoHosts => {
            (Invalid, "follow \"To another provider\" in docs/concepts/volumes.md".to_owned())
        }
        MoveRefusal::UnknownHost => (Invalid, "levelhead host list".to_owned()),
        MoveRefusal::Down => (Forbidden, "levelhead up".to_owned()),
        MoveRefusal::External(_) => (
            Forbidden,
            "run `levelhead down`, copy its data yourself, and change its `host` in the file"
                .to_owned(),
        ),
        MoveRefusal::NotReady(_) | MoveRefusal::Unsettled(_) => {
            (Forbidden, "levelhead status".to_owned())
        }
        MoveRefusal::Lost(lost) => {
            (Forbidden, format!("levelhead volume restore {lost} --latest --host {to}"))
        }
        MoveRefusal::NotLost(_) => (Forbidden, format!("levelhead volume move {volume} {to}")),
        MoveRefusal::Unreachable(host) => (
            Forbidden,
            format!(
                "repeat this when it is back; if it is gone for good, run `levelhead host forget {host}`"
            ),
        ),
        MoveRefusal::Barred { group, .. } => (
            Forbidden,
            format!(
                "choose another host, or first uncordon it or apply a `placement.require` of group `{group}` that allows it"
            ),
        ),
        MoveRefusal::SlotData(_) => (
            Forbidden,
            "keep that data in a volume, or pass --abandon-data to start with empty slot data"
                .to_owned(),
        ),
        MoveRefusal::OtherMove { volume, to } => (Busy, wait_for(volume, to)),
        MoveRefusal::Deploy | MoveRefusal::Backup(_) | MoveRefusal::Job(_) => {
            (Busy, "repeat this when it has finished".to_owned())
        }
    };
    refuse(kind, format!("cannot move volume `{volume}` to host {to}: {why}")).with_hint(hint)
}
