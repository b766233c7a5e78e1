//! Scaling, repairs, updates and holds.

use std::{collections::BTreeMap, sync::Arc};

use reconciler_core::{
    ClusterManager,
    desired::{Amount, GateCondition, GroupSettings, Hook, JoinMode, Policy, ShapeError},
    effect::{
        Certainty, CommandKind, EffectFailure, FailureClass, NodeManagerCommand, WorkloadState,
    },
    hold::HoldCode,
    id::Uuid,
    manager::{ManagerError, Request, Response, Status, Task},
    time::{Millis, Timestamp},
};

use super::cloud::{BROKEN, Program, exited, group, shape, web};

fn converged(count: u32) -> Program {
    let mut program = Program::new(web(count, "v1"));
    assert_eq!(program.settle(), Status::Converged);
    program
}

fn slots_of(program: &Program, kind: CommandKind) -> Vec<&str> {
    let commands = program.commands.iter().filter(|(_, sent)| *sent == kind);
    commands.map(|(slot, _)| slot.as_str()).collect()
}

#[test]
fn fleet_scales_both_ways_and_ends_with_nothing_due() {
    let mut program = converged(2);

    assert_eq!(program.apply(web(4, "v1")), Status::Converged);
    assert_eq!(slots_of(&program, CommandKind::CreateLease), ["web-2", "web-3"]);

    assert_eq!(program.apply(web(1, "v1")), Status::Converged);
    assert_eq!(program.running(), ["web-0=v1"]);

    assert_eq!(program.apply(shape([])), Status::Converged);
    assert!(program.machines.is_empty());
    assert_eq!(program.fleet.poll(program.now), []);
    assert_eq!(program.fleet.next_due(), None);
}

#[test]
fn slot_that_returns_gets_a_new_attempt_id_whatever_generation_the_caller_gives() {
    let mut program = converged(1);
    let first: Vec<_> = program.machines.keys().copied().collect();

    program.apply(web(0, "v1"));
    program.apply(web(1, "v1"));

    assert_eq!(program.running(), ["web-0=v1"]);
    assert!(!program.machines.contains_key(&first[0]));
}

#[test]
fn same_shape_sends_no_command() {
    let mut program = converged(2);
    let generation = program.fleet.shape().generation;

    program.apply(web(2, "v1"));
    for request in program.poll() {
        program.serve(&request);
    }

    assert_eq!(program.commands, []);
    assert_eq!(program.fleet.shape().generation, generation);
}

#[test]
fn exit_is_noticed_by_the_periodic_inspection_and_repaired() {
    let mut program = converged(2);
    program.commands.clear();
    program.machines.values_mut().find(|machine| machine.slot == "web-1").unwrap().workload =
        exited();

    let exited_at = program.now;
    while program.fleet.status() == Status::Converged {
        for request in program.poll() {
            program.serve(&request);
        }
        assert!(program.now.since(exited_at) <= Millis::from_secs(5));
    }

    assert_eq!(program.settle(), Status::Converged);
    assert_eq!(slots_of(&program, CommandKind::CreateLease), ["web-1"]);
    assert_eq!(program.running(), ["web-0=v1", "web-1=v1"]);
}

#[test]
fn without_periodic_inspections_only_the_named_slot_is_inspected() {
    let mut program = converged(2);
    program.fleet.set_inspection_period(Millis::new(u64::MAX));
    while program.fleet.next_due().is_some() {
        assert_eq!(program.poll(), []);
    }

    program.fleet.inspect(&"web-1".parse().unwrap());

    let slots: Vec<_> = program.poll().iter().map(|request| request.slot.to_string()).collect();
    assert_eq!(slots, ["web-1"]);
}

#[test]
fn clock_that_goes_back_does_not_stop_the_inspections() {
    let mut program = converged(1);

    assert_eq!(program.fleet.poll(Timestamp::ZERO), []);

    assert!(program.fleet.next_due() <= Some(Timestamp::from_millis(5_000)));
}

#[test]
fn update_replaces_one_node_at_a_time() {
    let mut program = converged(3);
    program.fleet.set_shape(web(3, "v2")).unwrap();

    while program.fleet.status() == Status::Converging {
        for request in program.poll() {
            program.serve(&request);
            let ready = program.fleet.state().nodes().filter(|(_, node)| node.is_ready());
            assert!(ready.count() >= 2);
        }
    }

    assert_eq!(program.running(), ["web-0=v2", "web-1=v2", "web-2=v2"]);
}

#[test]
fn update_with_surge_keeps_every_slot_ready() {
    let mut policy = Policy::default();
    policy.update.max_surge = Amount::Nodes(1);
    policy.update.max_unavailable = Amount::Nodes(0);
    let mut program = Program::new(shape([group("web", 2, "v1", policy.clone())]));
    program.settle();
    program.fleet.set_shape(shape([group("web", 2, "v2", policy)])).unwrap();

    while program.fleet.status() == Status::Converging {
        for request in program.poll() {
            program.serve(&request);
            assert!(program.fleet.state().nodes().all(|(_, node)| node.is_ready()));
            assert!(program.machines.len() <= 3);
        }
    }

    assert_eq!(program.running(), ["web-0=v2", "web-1=v2"]);
}

#[test]
fn failed_update_is_rolled_back_and_reported_until_another_spec_is_declared() {
    let mut program = converged(2);

    let status = program.apply(web(2, BROKEN));

    assert!(matches!(status, Status::RolledBack { .. }), "{status:?}");
    assert_eq!(program.running(), ["web-0=v1", "web-1=v1"]);
    assert_eq!(program.fleet.shape().expand()[0].spec, web(2, "v1").expand()[0].spec);
    assert_eq!(program.apply(web(2, "v1")), Status::Converged);
    assert_eq!(program.commands, []);
}

#[test]
fn spec_that_was_rolled_back_is_tried_again_only_after_a_release() {
    let mut program = converged(2);
    program.apply(web(2, BROKEN));
    program.fleet = serde_json::from_value(serde_json::to_value(&program.fleet).unwrap()).unwrap();

    let status = program.apply(web(3, BROKEN));
    assert!(matches!(status, Status::RolledBack { .. }), "{status:?}");
    assert_eq!(program.commands.len(), 4, "only the new slot starts");
    assert_eq!(program.running(), ["web-0=v1", "web-1=v1", "web-2=v1"]);

    program.commands.clear();
    program.fleet.release(&"web".parse().unwrap(), program.now);
    assert!(matches!(program.settle(), Status::RolledBack { .. }));
    assert_eq!(slots_of(&program, CommandKind::CancelBootstrap).len(), 1);
}

#[test]
fn workload_that_dies_after_a_few_seconds_costs_one_node_and_is_rolled_back() {
    for lifetime in [1, 3, 5].map(Millis::from_secs) {
        let mut program = converged(3);
        let mut started = BTreeMap::new();

        // The caller declares its shape in every round, and never sees an exit by itself.
        loop {
            program.fleet.set_shape(web(3, "v2")).unwrap();
            if program.fleet.status() != Status::Converging {
                break;
            }

            let requests = program.poll();
            for (id, machine) in &mut program.machines {
                if machine.image == "v2"
                    && matches!(machine.workload, WorkloadState::Running { .. })
                {
                    let since = *started.entry(*id).or_insert(program.now);
                    if program.now.since(since) >= lifetime {
                        machine.workload = exited();
                    }
                }
            }
            for request in requests {
                program.serve(&request);
            }

            let old = program.machines.values().filter(|machine| machine.image == "v1");
            assert!(old.count() >= 2, "after {lifetime}");
        }

        let status = program.fleet.status();
        assert!(matches!(status, Status::RolledBack { .. }), "{lifetime}: {status:?}");
        assert_eq!(program.running(), ["web-0=v1", "web-1=v1", "web-2=v1"]);
    }
}

#[test]
fn hold_that_leads_to_a_rollback_is_not_reported() {
    let mut program = converged(2);
    program.fleet.set_shape(web(2, "v2")).unwrap();

    while program.fleet.status() == Status::Converging {
        for request in program.poll() {
            if let Task::Run(NodeManagerCommand::CreateLease(node)) = &request.task
                && node.spec.shape.image.as_deref() == Some("v2")
            {
                let (certainty, class) = (Certainty::Definite, FailureClass::Invalid);
                let failure = EffectFailure { certainty, class, message: "no such image".into() };
                program.fleet.report(&request, Response::Failed(failure), program.now);
            } else {
                program.serve(&request);
            }
        }
    }

    let status = program.fleet.status();
    assert!(matches!(status, Status::RolledBack { .. }), "{status:?}");
}

#[test]
fn crash_loop_backs_off_and_is_held_until_released_while_others_converge() {
    let groups =
        [group("bad", 1, BROKEN, Policy::default()), group("web", 1, "v1", Policy::default())];
    let mut program = Program::new(shape(groups));
    let began = program.now;

    let Status::Held { group, hold } = program.settle() else { panic!("not held") };

    assert_eq!((group.as_str(), hold.code), ("bad", HoldCode::CrashLoop));
    assert!(program.now.since(began) >= Policy::default().restart.initial);
    assert!(program.fleet.state().record(&"web-0".parse().unwrap()).unwrap().is_ready());

    program.commands.clear();
    for _ in 0..50 {
        for request in program.poll() {
            program.serve(&request);
        }
    }
    assert!(slots_of(&program, CommandKind::CreateLease).is_empty());

    program.fleet.release(&group, program.now);
    program.settle();
    assert!(slots_of(&program, CommandKind::CreateLease).contains(&"bad-0"));
}

#[test]
fn dependency_is_ready_before_its_dependent_is_created() {
    let mut policy = Policy::default();
    policy.after.insert("db".parse().unwrap(), GateCondition::Ready);
    let groups = [group("app", 1, "v1", policy), group("db", 1, "v1", Policy::default())];
    let mut program = Program::new(shape(groups));

    assert_eq!(program.settle(), Status::Converged);

    let slots: Vec<_> = program.commands.iter().map(|(slot, _)| slot.as_str()).collect();
    assert_eq!(slots, [["db-0"; 4], ["app-0"; 4]].concat());
}

#[test]
fn spec_that_was_edited_in_place_is_rolled_out() {
    let mut program = converged(1);
    let mut edited = group("web", 1, "v1", Policy::default());
    Arc::make_mut(&mut edited.spec).shape.image = Some("v2".to_owned());

    program.apply(shape([edited]));

    assert_eq!(program.running(), ["web-0=v2"]);
}

#[test]
fn shape_with_parts_that_no_request_covers_is_refused() {
    let name = || "web".parse().unwrap();

    let mut hooked = Policy::default();
    hooked.hooks.pre_start =
        Some(Hook { argv: vec!["true".into()], timeout: Millis::from_secs(1) });
    let mut with_agent = group("web", 1, "v1", Policy::default());
    Arc::make_mut(&mut with_agent.spec).join = JoinMode::Agent;
    for group in [group("web", 1, "v1", hooked), with_agent] {
        assert_eq!(ClusterManager::new(shape([group])).unwrap_err(), ManagerError::Group(name()));
    }

    let mut settings = GroupSettings::default();
    settings.limit_attempts = true;
    let limited = web(1, "v1").with_settings(&name(), settings);
    assert_eq!(ClusterManager::new(limited).unwrap_err(), ManagerError::Settings);
}

#[test]
fn shape_of_another_run_is_refused_and_changes_nothing() {
    let mut program = converged(1);
    let mut other = web(0, "v1");
    other.uuid = Uuid::from_bytes([9; 16]);

    let error = program.fleet.set_shape(other).unwrap_err();

    assert!(matches!(error, ManagerError::Shape(ShapeError::WrongRun { .. })));
    assert_eq!(program.fleet.status(), Status::Converged);
}

#[test]
fn lines_in_the_readme_create_a_node() -> Result<(), ManagerError> {
    let shape = web(1, "v1");
    let now = Timestamp::ZERO;
    let mut program = Program::new(shape.clone());
    let mut your_provider = |request: &Request| program.perform(request);

    let mut fleet = reconciler_core::ClusterManager::new(shape)?;
    for request in fleet.poll(now) {
        let response = your_provider(&request);
        fleet.report(&request, response, now);
    }

    assert_eq!(program.machines.len(), 1);

    let readme = include_str!("../../../../README.md");
    let (_, block) = readme.split_once("```rust\n").expect("a block of Rust");
    let lines = block.lines().take_while(|line| *line != "```");
    let indented: Vec<_> = lines.map(|line| format!("    {line}\n")).collect();
    assert!(include_str!("life.rs").contains(&indented.concat()), "the README has other lines");
    Ok(())
}
