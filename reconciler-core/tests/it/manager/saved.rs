//! Saving and loading.

use reconciler_core::{
    ClusterManager,
    desired::{Amount, ClusterShape, Policy},
    effect::WorkloadState,
    manager::{Status, Task},
    observed::ProviderMetadata,
    time::Millis,
};

use super::cloud::{BROKEN, Machine, Program, exited, group, shape, web};

fn reloaded(fleet: &ClusterManager) -> ClusterManager {
    serde_json::from_str(&serde_json::to_string(fleet).expect("JSON")).expect("a fleet")
}

/// Goes through `shapes`, and dies at the `nth` request, before or after it has run. Saves only where the
/// docs require it. Returns false if there were fewer requests.
fn life_with_a_crash(shapes: &[(ClusterShape, &[&str])], nth: usize, has_run: bool) -> bool {
    let mut program = Program::new(shape([]));
    let mut served = 0;

    for (shape, expected) in shapes {
        program.fleet.set_shape(shape.clone()).expect("a plain shape");
        let mut saved = reloaded(&program.fleet);

        while program.fleet.status() == Status::Converging {
            let requests = program.poll();
            if requests.iter().any(|request| matches!(request.task, Task::Run(_))) {
                saved = reloaded(&program.fleet);
            }

            for request in requests {
                served += 1;
                if served != nth {
                    program.serve(&request);
                    continue;
                }

                if has_run {
                    program.perform(&request);
                }
                program.fleet = saved.clone();
                program.now = program.now.after(Millis::from_secs(3_600));
                break;
            }
        }

        assert_eq!(program.running(), *expected, "crash at {nth}: {:?}", program.fleet.status());
    }
    served >= nth
}

#[test]
fn crash_at_any_request_doubles_and_loses_no_node() {
    let mut surge = Policy::default();
    surge.update.max_surge = Amount::Nodes(1);
    surge.update.max_unavailable = Amount::Nodes(0);

    for policy in [Policy::default(), surge] {
        let web = |count, image| shape([group("web", count, image, policy.clone())]);
        let shapes: [(_, &[&str]); 5] = [
            (web(2, "v1"), &["web-0=v1", "web-1=v1"]),
            (web(2, "v2"), &["web-0=v2", "web-1=v2"]),
            (web(2, BROKEN), &["web-0=v2", "web-1=v2"]),
            (web(1, "v2"), &["web-0=v2"]),
            (web(0, "v2"), &[]),
        ];

        for has_run in [false, true] {
            let crashes = (1..).take_while(|nth| life_with_a_crash(&shapes, *nth, has_run));
            assert!(crashes.count() > 40);
        }
    }
}

#[test]
fn loaded_manager_decides_nothing_until_every_node_is_inspected() {
    let mut program = Program::new(web(2, "v1"));
    program.settle();
    program.fleet = reloaded(&program.fleet);
    program.machines.values_mut().for_each(|machine| machine.workload = exited());
    assert_eq!(program.fleet.status(), Status::Converging);

    program.fleet.set_shape(web(3, "v1")).unwrap();
    let inspections = program.poll();
    assert!(inspections.iter().all(|request| matches!(request.task, Task::Inspect(Some(_)))));
    assert_eq!(inspections.len(), 2);

    program.serve(&inspections[0]);
    assert_eq!(program.poll(), []);

    program.serve(&inspections[1]);
    assert_eq!(program.settle(), Status::Converged);
    assert_eq!(program.running(), ["web-0=v1", "web-1=v1", "web-2=v1"]);
}

#[test]
fn hold_and_rollback_survive_a_load() {
    let mut held = Program::new(web(1, BROKEN));
    let mut rolled_back = Program::new(web(1, "v1"));
    rolled_back.settle();
    rolled_back.fleet.set_shape(web(1, BROKEN)).unwrap();

    for program in [&mut held, &mut rolled_back] {
        let before = program.settle();
        assert_ne!(before, Status::Converged);

        program.fleet = reloaded(&program.fleet);
        assert_eq!(program.settle(), before);
    }
}

/// It was saved in the middle of an update, with a start in flight. Never edit it: later releases must load it.
const VERSION_1: &str = include_str!("saved-1.json");

#[test]
fn version_1_loads_and_finishes_its_update() {
    let mut program = Program::new(web(2, "v1"));
    program.settle();
    program.fleet.set_shape(web(2, "v2")).unwrap();

    // This brings the cloud to where it was: two commands have removed a node, and three start the next.
    program.commands.clear();
    while program.commands.len() < 5 {
        for request in program.poll() {
            program.serve(&request);
        }
    }

    program.fleet = serde_json::from_str(VERSION_1).unwrap();

    assert!(program.fleet.state().rollouts().next().is_some());
    assert_eq!(program.settle(), Status::Converged);
    assert_eq!(program.running(), ["web-0=v2", "web-1=v2"]);
}

/// Version 0.1.5 saved these: `web(2, "v1")`, and `web(1, "v1")` after a failed update. Never edit them.
const CONVERGED: &str = include_str!("172ac97e-converged.json");
const ROLLED_BACK: &str = include_str!("172ac97e-rolled-back.json");

/// A program that loads `saved`, beside a cloud in which each of its nodes runs `v1`.
fn upgraded(saved: &str) -> Program {
    let mut program = Program::new(shape([]));
    program.fleet = serde_json::from_str(saved).expect("a fleet");
    program.now = program.now.after(Millis::from_secs(3_600));

    for (_, node) in program.fleet.state().nodes() {
        let workload = WorkloadState::Running { workload: ProviderMetadata::default() };
        let machine = Machine { slot: node.slot.to_string(), image: "v1".to_owned(), workload };
        program.machines.insert(node.attempt.uuid, machine);
    }
    program
}

#[test]
fn fleet_of_the_last_release_keeps_its_nodes() {
    let mut program = upgraded(CONVERGED);
    assert_eq!(program.settle(), Status::Converged);
    assert_eq!(program.commands, []);

    assert_eq!(program.apply(web(2, "v1")), Status::Converged);
    assert_eq!(program.commands, []);

    assert_eq!(program.apply(web(2, "v2")), Status::Converged);
    assert_eq!(program.running(), ["web-0=v2", "web-1=v2"]);
}

#[test]
fn update_that_the_last_release_rolled_back_is_not_tried_again() {
    let mut program = upgraded(ROLLED_BACK);
    assert_ne!(program.settle(), Status::Converged);
    assert_eq!(program.commands, []);

    assert_ne!(program.apply(web(1, BROKEN)), Status::Converged);
    assert_eq!(program.commands, []);
    assert_eq!(program.running(), ["web-0=v1"]);
}

#[test]
fn later_version_is_refused_with_a_next_step() {
    let later = r#"{"version": 2, "shape": "of another form"}"#;

    let error = serde_json::from_str::<ClusterManager>(later).unwrap_err().to_string();

    assert!(error.contains("version 2") && error.contains("load it with the release"), "{error}");
}
