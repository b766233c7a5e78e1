//! The wall clock jumps forward, as it does after a suspend.

use std::time::Duration;

use reconciler_core::effect::CommandKind;

use crate::updating::{other, stand};

#[test]
fn a_forward_jump_expires_neither_an_update_nor_its_effects() {
    for blocked in [CommandKind::CreateLease, CommandKind::StartBootstrap] {
        let stand = stand();
        let run = stand.up(&[("web", 2)]);
        let before = stand.world.with(|land| land.count(blocked));
        stand.world.block(blocked);
        run.edit(&other(&stand, "other"));
        stand.world.until("the effect is in progress", |land| land.count(blocked) > before);
        let revision = run.view().groups[0].revision.clone();

        stand.jump(Duration::from_hours(8));
        run.until("the jump is reported", |view| view.events.iter().any(|e| e.kind == "clock"));
        stand.world.open();
        run.converged();
        let view = run.view();
        assert_eq!(view.groups[0].revision, revision, "{view:#?}");
        assert!(view.nodes.iter().all(|node| node.attempt == 2), "{view:#?}");
        assert!(view.events.iter().all(|event| event.kind != "ambiguous"), "{view:#?}");
        run.stop();
        stand.world.lawful();
    }
}
