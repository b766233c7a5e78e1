//! Two drivers race for one run. One wins, the other is refused, and their effects never
//! interleave.

use std::collections::BTreeSet;

use checkpoint::sqlite::reader::Reader;
use rustix::process::Signal;

use crate::support::world::{World, code, ended, send, servers, until, until_true};

/// The number of rounds: `LEVELHEAD_RACE_ROUNDS`, or a small default.
fn rounds() -> u32 {
    std::env::var("LEVELHEAD_RACE_ROUNDS").ok().and_then(|n| n.parse().ok()).unwrap_or(3)
}

#[test]
fn two_drivers_race_and_one_wins_every_round() {
    let world = World::new(&servers("web", 2));
    for round in 1..=rounds() {
        // Change the count each round, so that the winner has effects to send.
        world.write(&servers("web", 1 + round % 2));
        let mut rivals = [1, 2].map(|n| world.spawn(&format!("rival-{n}"), &["driver", "FILE"]));
        let loser = until("one of the two is refused", || {
            rivals.iter_mut().position(|rival| rival.try_wait().unwrap().is_some())
        });
        let refused = code(ended(&mut rivals[loser]));
        assert_eq!(refused, 71, "round {round}: the loser is refused by policy, not by accident");
        let logged = std::fs::read_to_string(world.dir().join(format!("rival-{}.err", loser + 1)));
        let logged = logged.unwrap();
        assert!(logged.contains("in use by another driver"), "round {round}");
        let winner = &mut rivals[1 - loser];
        // The error must name the winner, because the previous round's owner has exited.
        let named = logged.split("(pid ").nth(1).and_then(|rest| rest.split(' ').next());
        assert!(named.is_none_or(|pid| pid == winner.id().to_string()), "round {round}: {logged}");
        let wanted = u64::from(1 + round % 2);
        until_true("the winner brings the run to the file", || {
            let view = world.status();
            view["state"] == "converged" && view["want"] == wanted
        });
        let view = world.status();
        assert_eq!(view["driver"]["pid"].as_u64(), Some(u64::from(winner.id())), "round {round}");
        // The fence never decreases from one step to the next.
        let mut steps = Reader::open(world.state()).unwrap().steps(10_000).unwrap();
        steps.reverse();
        let fences: Vec<u64> = steps.iter().map(|step| step.fence.get()).collect();
        assert!(fences.is_sorted(), "round {round}: {fences:?}");
        let step_fences: BTreeSet<u64> = fences.into_iter().collect();
        assert!(
            step_fences.len() <= usize::try_from(round).unwrap(),
            "round {round}: {step_fences:?}"
        );
        send(winner, Signal::TERM);
        assert_eq!(code(ended(winner)), 143);
    }
}
