//! Responses that are late, repeated, wrong or missing.

use reconciler_core::{
    effect::{
        Certainty, CommandKind, EffectFailure, EffectOutcome, FailureClass, Inspection,
        WorkloadState,
    },
    manager::{Request, Response, Status, Task},
    time::Millis,
};

use super::cloud::{Program, web};

fn is_command(request: &Request, kind: CommandKind) -> bool {
    matches!(&request.task, Task::Run(command) if command.kind() == kind)
}

/// Serves the manager until it sends a command of `kind`, and returns that unanswered.
fn until(program: &mut Program, kind: CommandKind) -> Request {
    for _ in 0..100 {
        for request in program.poll() {
            if is_command(&request, kind) {
                return request;
            }
            program.serve(&request);
        }
    }
    panic!("no {kind:?} was sent");
}

fn failure(class: FailureClass) -> Response {
    Response::Failed(EffectFailure { certainty: Certainty::Definite, class, message: "no".into() })
}

#[test]
fn request_is_returned_once() {
    let mut program = Program::new(web(2, "v1"));

    assert_eq!(program.poll().len(), 2);
    assert_eq!(program.fleet.poll(program.now), []);
}

#[test]
fn command_without_a_response_is_inspected_and_its_late_response_ignored() {
    let mut program = Program::new(web(1, "v1"));
    let create = until(&mut program, CommandKind::CreateLease);
    program.perform(&create);

    assert_eq!(program.settle(), Status::Converged);
    program.fleet.report(&create, failure(FailureClass::Auth), program.now);

    assert_eq!(program.fleet.poll(program.now), []);
    assert_eq!(program.fleet.status(), Status::Converged);
    assert_eq!(program.running(), ["web-0=v1"]);
}

#[test]
fn every_response_may_arrive_twice() {
    let mut program = Program::new(web(2, "v1"));

    while program.fleet.status() == Status::Converging {
        for request in program.poll() {
            let response = program.perform(&request);
            program.fleet.report(&request, response.clone(), program.now);
            program.fleet.report(&request, response, program.now);
        }
    }

    assert_eq!(program.commands.len(), 8);
    assert_eq!(program.running(), ["web-0=v1", "web-1=v1"]);
}

#[test]
fn inspection_from_before_a_command_is_ignored() {
    let mut program = Program::new(web(1, "v1"));
    program.settle();
    program.fleet.inspect(&"web-0".parse().unwrap());
    let early = program.poll().remove(0);

    program.fleet.set_shape(web(0, "v1")).unwrap();
    let destroy = until(&mut program, CommandKind::DestroyLease);
    program.fleet.report(&destroy, Response::Done(EffectOutcome::Released), program.now);
    let check = program.poll().remove(0);
    program.fleet.report(&early, Response::Seen(Inspection::Absent), program.now);
    assert_eq!(program.fleet.poll(program.now), []);
    assert_eq!(program.fleet.state().len(), 1, "the machine is still there");

    program.serve(&check);
    assert_eq!(program.settle(), Status::Converged);
    assert!(program.machines.is_empty());
}

#[test]
fn start_that_only_claims_success_does_not_converge() {
    let mut program = Program::new(web(1, "v1"));
    let start = until(&mut program, CommandKind::StartBootstrap);
    program.serve(&start);
    program.machines.values_mut().for_each(|machine| machine.workload = WorkloadState::Absent);

    assert_eq!(program.settle(), Status::Converged);

    assert_eq!(program.running(), ["web-0=v1"]);
}

#[test]
fn response_of_the_wrong_kind_counts_as_an_unknown_outcome() {
    let mut program = Program::new(web(1, "v1"));
    let create = until(&mut program, CommandKind::CreateLease);
    program.perform(&create);

    program.fleet.report(&create, Response::Seen(Inspection::Absent), program.now);

    assert_eq!(program.settle(), Status::Converged);
    assert_eq!(program.running(), ["web-0=v1"]);
}

#[test]
fn lease_is_kept_if_its_check_is_never_answered() {
    let mut program = Program::new(web(1, "v1"));
    let create = until(&mut program, CommandKind::CreateLease);
    program.serve(&create);
    assert_eq!(program.poll()[0].task, Task::Inspect(None));

    let next = loop {
        if let Some(request) = program.poll().pop() {
            break request;
        }
    };

    assert!(matches!(next.task, Task::Inspect(Some(_))), "{next:?}");
    program.serve(&next);
    assert_eq!(program.settle(), Status::Converged);
    assert_eq!(program.running(), ["web-0=v1"]);
}

#[test]
fn node_that_cannot_be_inspected_is_neither_replaced_nor_called_converged() {
    let mut program = Program::new(web(1, "v1"));
    program.settle();
    let began = program.now;

    while program.now.since(began) < Millis::from_secs(600) {
        for request in program.poll() {
            assert!(matches!(request.task, Task::Inspect(_)), "{request:?}");
            program.fleet.report(&request, failure(FailureClass::Unavailable), program.now);
        }
    }

    assert_eq!(program.fleet.status(), Status::Converging);
    assert_eq!(program.settle(), Status::Converged);
}
