//! Adds a site, backups and setups to some generated scripts, with their faults.

use reconciler_core::desired::GroupKind;

use super::{
    generate::LENGTH_MS,
    model::Group,
    rng::Rng,
    script::{Action, Setup, Visitors},
};
use crate::world::hosts::{HOSTS, OWN};

pub(super) fn add(
    setup: &mut Setup,
    groups: &[Group],
    actions: &mut Vec<(u64, Action)>,
    rng: &mut Rng,
) {
    setup.backups = setup.writer.is_some() && rng.one_in(2);
    if !setup.supply && rng.one_in(4) {
        setup.shipped = Some(rng.pick(groups).name.clone());
    }
    setup.atomic_off = rng.one_in(4);
    setup.secrets = rng.one_in(2);
    setup.backups_stop = setup.backups && setup.secrets;
    setup.busy_writer = setup.backups && !setup.backups_stop;
    let served =
        groups.iter().find(|group| group.provider == OWN && group.kind == GroupKind::Service);
    let Some(served) = served else { return };
    if !rng.one_in(2) {
        return;
    }
    setup.site = Some(served.name.clone());
    if rng.one_in(2) {
        actions.push((0, Action::AuthorityRefuses(rng.between(10_000, LENGTH_MS))));
    }
    for _ in 0..rng.between(1, 4) {
        let (host, _) = *rng.pick(&HOSTS);
        let action = if rng.one_in(3) {
            Action::GatewayLost(host.to_owned())
        } else {
            Action::GatewayCutOff(host.to_owned(), rng.between(1_000, 80_000))
        };
        actions.push((rng.below(LENGTH_MS), action));
    }
    if rng.one_in(2) {
        let broken = rng.one_in(2).then_some(1);
        let per_second = *rng.pick(&[0, 1, 20]);
        setup.visitors =
            Some(Visitors { per_second, broken, late: false, seed: rng.below(1_000_000) });
    }
    if rng.one_in(4) {
        actions.push((0, Action::AuthorityDefers(rng.between(10_000, LENGTH_MS))));
    }
    if rng.one_in(4) {
        actions.push((rng.below(LENGTH_MS), Action::AuthorityRevokes));
    }
}
