//! When a confirmed plan opens an operation, and when that operation can be rolled back.

use reconciler_core::{
    checkpoint::Direction,
    desired::{Hooks, Probes},
    hold::HoldCode,
    observed::{DeadlinePause, Prior, RollbackUnavailable, Rollout},
    saga::{Cover, Touched},
    time::Millis,
};

use crate::support::builders::{T0, node_spec};

#[test]
fn plan_opens_an_operation_unless_one_is_open_or_unreadable() {
    let strategies = [None, Some(Direction::Forward), Some(Direction::Rollback)];
    let holds = HoldCode::ALL.map(Some).into_iter().chain([None]);
    for hold in holds {
        for open in strategies {
            for bits in 0_u8..8 {
                let [taken_back, changed, goes] = [1, 2, 4].map(|bit| bits & bit != 0);
                let touched = Touched { open, taken_back, anew: changed, hold, goes };
                let unreadable = hold == Some(HoldCode::PlanningIncomplete) && !goes;
                let wanted = match (open, changed, taken_back) {
                    (Some(_), false, _) | (Some(Direction::Rollback), true, true) => Cover::GoesOn,
                    (None, ..) | (Some(_), true, _) if unreadable => Cover::Withheld,
                    (None, ..) | (Some(_), true, _) => Cover::Opens,
                };
                assert_eq!(touched.cover(), wanted, "{touched:?}");
            }
        }
    }
}

/// This holds from the moment it is declared.
#[test]
fn rollback_cannot_be_rolled_back() {
    let [old, new] = ["v1", "v2"].map(|image| node_spec(image).revision());
    let update = |reverts, prior: Option<&str>| Rollout {
        target: new,
        prior: prior.map(|image| {
            let spec = node_spec(image);
            Prior {
                revision: spec.revision(),
                spec: spec.into(),
                probes: Probes::default(),
                hooks: Hooks::default(),
            }
        }),
        reverts,
        since: T0,
        done: 0,
        patience: Millis::from_secs(60),
        deadline: None,
        paused: false,
        hooked: None,
        respite: DeadlinePause::default(),
        failing: None,
    };
    let cases = [
        (update(false, Some("v1")), new, Ok(old)),
        (update(false, Some("v1")), old, Err(RollbackUnavailable::GoesBack)),
        (update(true, Some("v1")), new, Err(RollbackUnavailable::GoesBack)),
        (update(true, None), new, Err(RollbackUnavailable::GoesBack)),
        (update(false, None), new, Err(RollbackUnavailable::NothingServed)),
    ];
    for (rollout, declared, wanted) in cases {
        let back = rollout.rollback_target(declared).map(|prior| prior.revision);
        assert_eq!(back, wanted, "{rollout:?}");
        assert_eq!(rollout.goes_back(declared), wanted == Err(RollbackUnavailable::GoesBack));
    }
}
