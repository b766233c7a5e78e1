//! The wall clock jumps forward, as it does after a suspend.

use std::time::Duration;

use reconciler_core::effect::CommandKind;

use crate::support::updates::{update_env, with_command};

#[test]
fn forward_jump_expires_neither_an_update_nor_its_effects() {
    for blocked in [CommandKind::CreateLease, CommandKind::StartBootstrap] {
        let env = update_env();
        let run = env.up(&[("web", 2)]);
        let before = env.world.with(|state| state.count(blocked));
        env.world.block(blocked);
        run.edit(&with_command(&env, "other"));
        env.world.until("the effect is in progress", |state| state.count(blocked) > before);
        let revision = run.view().groups[0].revision.clone();

        env.jump(Duration::from_hours(8));
        run.until("the jump is reported", |view| view.events.iter().any(|e| e.kind == "clock"));
        env.world.open();
        run.converged();
        let view = run.view();
        assert_eq!(view.groups[0].revision, revision, "{view:#?}");
        assert!(view.nodes.iter().all(|node| node.attempt == 2), "{view:#?}");
        assert!(view.events.iter().all(|event| event.kind != "ambiguous"), "{view:#?}");
        run.stop();
        env.world.assert_invariants();
    }
}
