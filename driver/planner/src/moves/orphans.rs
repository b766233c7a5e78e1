//! Resolves the names in `orphans destroy` and `orphans adopt`, and words their refusals.

use std::collections::BTreeMap;

use driver_protocol::{Change, Edit, Refusal, RefusalKind, refusal::refuse};
use reconciler_core::{
    desired::ClusterShape,
    effect::OwnedLease,
    id::{GroupId, ProviderName},
    observed::{ClusterState, LeaseId},
    orphan::{Claim, Obstacle, OrphanAction},
    time::Timestamp,
};

use crate::state::StateRef;

/// The name of one orphan, which is unique even if two providers use the same lease id.
pub fn full_name(provider: &ProviderName, lease: &LeaseId) -> String {
    format!("{provider}/{lease}")
}

fn is_named(name: &str, provider: &ProviderName, owned: &OwnedLease) -> bool {
    name == owned.lease.id.as_str()
        || name == owned.slot.group.as_str()
        || name == owned.slot.to_string()
        || name == full_name(provider, &owned.lease.id)
}

/// The orphans that a change claims.
#[derive(Default)]
pub struct Claims {
    pub taken: Vec<Claim>,
    /// For each group, a sentence about each of its orphans.
    notes: Vec<(GroupId, String)>,
}

impl Claims {
    pub(crate) fn add_notes(&self, notes: &mut BTreeMap<GroupId, Vec<String>>) {
        for (group, note) in &self.notes {
            notes.entry(group.clone()).or_default().push(note.clone());
        }
    }
}

impl StateRef<'_> {
    /// Applies the claims of `change` to `cluster`, which is a copy of the observed state.
    ///
    /// An orphan that was named must be claimable. Without names, the others are left out, unless
    /// that leaves none.
    pub fn claim_orphans(
        &self,
        change: &Change,
        target: &ClusterShape,
        cluster: &mut ClusterState,
        now: Timestamp,
    ) -> Result<Claims, Refusal> {
        let mut claims = Claims::default();
        if let Edit::File { shape, .. } = &change.edit
            && shape.origin().options.adopts
        {
            let fence = self.operations.fence();
            claims.taken = Claim::take_over(cluster, self.shape, target, fence, now);
            for claim in &claims.taken {
                let action =
                    if claim.is_adoption() { OrphanAction::Adopt } else { OrphanAction::Destroy };
                let text = note(action, claim.provider(), claim.orphan());
                claims.notes.push((claim.orphan().slot.group.clone(), text));
            }
        }
        let Edit::Orphans { action, orphans: names } = &change.edit else {
            return Ok(claims);
        };
        let all = || self.cluster.groups().flat_map(|(_, group)| group.orphans());
        let is_unknown = |name: &&String| !all().any(|(at, owned)| is_named(name, at, owned));
        if let Some(name) = names.iter().find(is_unknown) {
            let hint = Some("levelhead orphans list".to_owned());
            let message = format!("there is no orphan `{name}`");
            return Err(Refusal { hint, ..refuse(RefusalKind::Invalid, message) });
        }
        let mut left_out = None;
        for (provider, owned) in all() {
            if !names.is_empty() && !names.iter().any(|name| is_named(name, provider, owned)) {
                continue;
            }
            let fence = self.operations.fence();
            let note = match Claim::new(*action, (provider, owned), cluster, self.shape, fence) {
                Ok(claim) => {
                    claim.apply(cluster, now);
                    claims.taken.push(claim);
                    note(*action, provider, owned)
                }
                Err(obstacle) => {
                    let refusal = refusal(*action, owned, obstacle);
                    // A slot takes two orphans at most, and the next command takes the rest.
                    if !names.is_empty() && obstacle != Obstacle::Busy {
                        return Err(refusal);
                    }
                    left_out.get_or_insert(refusal);
                    format!("Leaves {} at provider {provider}: {obstacle}.", owned.description())
                }
            };
            claims.notes.push((owned.slot.group.clone(), note));
        }
        left_out.filter(|_| claims.taken.is_empty()).map_or(Ok(claims), Err)
    }
}

fn note(action: OrphanAction, provider: &ProviderName, owned: &OwnedLease) -> String {
    let lease = format!("{} at provider {provider}", owned.description());
    match (action == OrphanAction::Adopt, owned.revision) {
        (false, _) => format!("Destroys {lease}."),
        (true, Some(_)) => format!("Adopts {lease}."),
        (true, None) => format!("Adopts {lease}, which does not report its revision."),
    }
}

fn refusal(action: OrphanAction, owned: &OwnedLease, obstacle: Obstacle) -> Refusal {
    let (slot, group) = (&owned.slot, &owned.slot.group);
    let hint = match obstacle {
        Obstacle::Undeclared => format!(
            "give group `{group}` a count of at least {} and run `levelhead up`, then adopt it",
            slot.index.saturating_add(1)
        ),
        Obstacle::OtherRevision | Obstacle::OtherProvider => {
            format!("apply the file that created it, or run `levelhead orphans destroy {slot}`")
        }
        Obstacle::Taken => format!("levelhead orphans destroy {slot}"),
        Obstacle::Busy => "try again once `levelhead status` shows that one is gone".to_owned(),
        Obstacle::NewerFence => "use the newer journal, or remove it at the provider".to_owned(),
        Obstacle::Unproven | Obstacle::Duplicate | _ => "remove it at the provider".to_owned(),
    };
    let verb = if action == OrphanAction::Adopt { "adopt" } else { "destroy" };
    let lease = owned.description();
    let message = format!("cannot {verb} orphan {lease} of {slot}: {obstacle}");
    Refusal { hint: Some(hint), ..refuse(RefusalKind::Forbidden, message) }
}
