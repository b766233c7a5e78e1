//! A simulated operator. It requests changes as a front end does, and retries when its plan is
//! stale.

use std::{collections::BTreeMap, sync::Arc};

use driver_controller::Controller;
use driver_event_loop::EventLoop;
use driver_mailbox::message::{Message, Request};
use driver_protocol::{
    Accepted, Change, Consent, Edit, Frontend, HostAction, Refusal, RefusalCode, RefusalKind,
    ReleaseView, Requester,
    data_task::{DataCall, DataProgress},
};
use reconciler_core::{
    desired::GroupKind,
    hazard::Hazard,
    id::{GroupId, PlanHash},
    plan::DeleteVolumes,
    release::{BootEdit, VariablesEdit},
};
use tokio::sync::{mpsc::UnboundedSender, oneshot};

use crate::{
    bugs::defects::Defect,
    invariants::{deploys::oracle, registry, truth},
    scenario::{
        event::Event,
        fleet,
        model::{Group, Input},
        script::{Command, DataCommand},
    },
    simulation::{SharedSim, Simulation},
    world::config::VARIABLE,
};

/// The maximum number of tries for a request whose plan is stale.
const TRIES: u32 = 5;

type Reply<T> = oneshot::Receiver<Result<T, Refusal>>;

/// A request that is waiting for its response.
enum Pending {
    Change(Reply<Accepted>),
    OneOff(Reply<GroupId>),
    Data(Reply<DataProgress>),
    Preview(Reply<ReleaseView>),
    Release(Reply<ReleaseView>),
}

/// The operator of one driver.
pub(crate) struct Operator {
    shared: SharedSim,
    inbox: UnboundedSender<Message>,
    pending: Option<Pending>,
    tries: u32,
    /// The number of the last saved file for which `status` has advised `up`.
    advised_file: Option<u64>,
    /// Exists while the one-off commands do.
    client: Option<Arc<()>>,
}

impl Operator {
    pub(crate) fn new(shared: SharedSim, inbox: UnboundedSender<Message>) -> Self {
        Self { shared, inbox, pending: None, tries: 0, advised_file: None, client: None }
    }

    /// Polls the pending request, and sends the next one when it is done.
    pub(crate) fn turn(&mut self, process: usize, driver: &EventLoop) {
        if self.shared.with(|sim| process + 1 < sim.processes.len()) {
            return;
        }
        if let Some(pending) = self.pending.take() {
            self.pending = self.poll_response(pending);
        }
        if self.pending.is_some() || !driver.first_round_over() {
            return;
        }
        if driver.is_paused() && self.waits_for_disk() {
            return;
        }
        self.follow_advice(driver);
        let (command, settles) =
            self.shared.with(|sim| (sim.requests.front().cloned(), sim.settles));
        if (settles || command == Some(Command::Interrupt)) && self.client.take().is_some() {
            drop(self.inbox.send(Message::Unattended));
        }
        let Some(command) = command else { return };
        self.pending = if let Command::Plain(Input::Release(subject)) = &command {
            Some(Pending::Preview(self.release(subject, None)))
        } else if let Command::OneOff(group) = &command {
            self.one_off(group).map(Pending::OneOff)
        } else if let Command::Data(command) = &command {
            self.data_task(command, driver).map(Pending::Data)
        } else {
            self.change(&command, driver)
        };
    }

    /// Runs `up` once for each saved file that waits for it.
    fn follow_advice(&mut self, driver: &EventLoop) {
        // tidy: reads the advice of `status`, as a person does
        if !driver.file_problem().is_some_and(|problem| problem.contains("run `levelhead up`")) {
            return;
        }

        let file = self.shared.with(|sim| sim.file.0);
        if self.advised_file.replace(file) != Some(file) {
            self.shared.with(|sim| sim.command(Command::Up));
        }
    }

    /// True if a person repeats the command once the disk has room. Nothing runs until the `up` of a
    /// recovery succeeds, and the invariants count a host as open from when `uncordon` is sent.
    fn waits_for_disk(&self) -> bool {
        self.shared.with(|sim| {
            sim.recovery.awaits_up || matches!(sim.requests.front(), Some(Command::Uncordon(_)))
        })
    }

    fn poll_response(&mut self, pending: Pending) -> Option<Pending> {
        match pending {
            Pending::Change(mut reply) => match reply.try_recv() {
                Err(oneshot::error::TryRecvError::Empty) => return Some(Pending::Change(reply)),
                Err(oneshot::error::TryRecvError::Closed) => {}
                Ok(Ok(_)) if self.shared.with(|sim| sim.defect == Some(Defect::RefusedTooLate)) => {
                    self.refused(&Refusal::hazard(Hazard::EmptyData, "too late", Vec::new(), ""));
                }
                Ok(Ok(accepted)) => {
                    self.shared.with(|sim| {
                        sim.history.promised = sim.history.promised.max(accepted.generation);
                        sim.truth.oracle.returns_to =
                            accepted.plan.and_then(|plan| plan.returns_to);
                        truth::confirmed(sim);
                        registry::check(sim, &Event::Confirmed);
                    });
                    self.done("confirmed");
                }
                Ok(Err(refusal)) => self.refused(&refusal),
            },
            Pending::OneOff(mut reply) => match reply.try_recv() {
                Err(oneshot::error::TryRecvError::Empty) => return Some(Pending::OneOff(reply)),
                Err(oneshot::error::TryRecvError::Closed) => {}
                Ok(Ok(_)) => self.done("begun"),
                Ok(Err(refusal)) => self.refused(&refusal),
            },
            Pending::Data(mut reply) => match reply.try_recv() {
                Err(oneshot::error::TryRecvError::Empty) => return Some(Pending::Data(reply)),
                Err(oneshot::error::TryRecvError::Closed) => {}
                Ok(Ok(_)) => self.done("journaled"),
                Ok(Err(refusal)) => self.refused(&refusal),
            },
            Pending::Preview(mut reply) => match reply.try_recv() {
                Err(oneshot::error::TryRecvError::Empty) => return Some(Pending::Preview(reply)),
                Err(oneshot::error::TryRecvError::Closed) => {}
                Ok(Ok(view)) => {
                    return Some(Pending::Release(self.release(&view.subject, Some(view.hash))));
                }
                Ok(Err(refusal)) => self.refused(&refusal),
            },
            Pending::Release(mut reply) => match reply.try_recv() {
                Err(oneshot::error::TryRecvError::Empty) => return Some(Pending::Release(reply)),
                Err(oneshot::error::TryRecvError::Closed) => {}
                Ok(Ok(_)) => self.done("released"),
                Ok(Err(refusal)) => self.refused(&refusal),
            },
        }
        None
    }

    fn done(&mut self, what: &str) {
        self.tries = 0;
        self.shared.with(|sim| {
            let command = sim.requests.pop_front();
            sim.recovery.awaits_up = false;
            sim.log(&format!("{what}: {}", describe(command.as_ref())));
        });
    }

    fn refused(&mut self, refusal: &Refusal) {
        // The driver was killed, so the request goes to its successor.
        if refusal.code == RefusalCode::OutcomeUnknown && refusal.kind == RefusalKind::Unavailable {
            return;
        }
        if refusal.code == RefusalCode::OutcomeUnknown {
            self.shared.with(|sim| {
                let generation = sim.disk.shape().map(|row| row.shape.generation);
                sim.truth.unstored = generation.zip(sim.requests.front().cloned());
            });
        } else {
            self.shared.with(truth::refused);
        }
        self.shared.with(|sim| registry::check(sim, &Event::Refused(refusal)));
        self.tries += 1;
        if refusal.kind == RefusalKind::Stale && self.tries < TRIES {
            return;
        }
        if refusal.kind == RefusalKind::Journal && self.waits_for_disk() {
            return;
        }
        self.done(&format!("refused ({})", refusal.message));
    }

    fn one_off(&mut self, group: &str) -> Option<Reply<GroupId>> {
        let ((answer, reply), of) = (oneshot::channel(), group.parse().ok()?);
        let (who, client) =
            ("somebody".to_owned(), Arc::downgrade(self.client.get_or_insert_default()));
        drop(self.inbox.send(Message::Request(Request::OneOff { of, who, client, answer })));
        Some(reply)
    }

    fn data_task(
        &mut self,
        command: &DataCommand,
        driver: &EventLoop,
    ) -> Option<Reply<DataProgress>> {
        let order =
            self.shared.with(|sim| super::data_tasks::order(sim, command, driver.controller()));
        let Some(order) = order else {
            self.done("not applicable");
            return None;
        };
        let (answer, reply) = oneshot::channel();
        let source = Requester { face: Frontend::Cli, who: "somebody".to_owned(), typed: None };
        drop(self.inbox.send(Message::Request(Request::Data(DataCall { source, order }, answer))));
        Some(reply)
    }

    fn release(&self, subject: &str, confirm: Option<PlanHash>) -> Reply<ReleaseView> {
        let (answer, reply) = oneshot::channel();
        let subject = subject.to_owned();
        drop(self.inbox.send(Message::Request(Request::Release { subject, confirm, answer })));
        reply
    }

    /// Plans a change and requests that exact plan.
    fn change(&mut self, command: &Command, driver: &EventLoop) -> Option<Pending> {
        let Some(change) = self.shared.with(|sim| change(sim, command, driver.controller())) else {
            self.done("not applicable");
            return None;
        };
        // A plan with images has a hash only after their checks. `--yes` needs none.
        let consent = if self.shared.with(|sim| sim.config.is_some()) {
            Ok(Consent::since(PlanHash::of(b"not planned"), driver.controller().shape().generation))
        } else {
            let planner = driver.controller().prepare_plan(&change, driver.now());
            planner.and_then(|planner| planner.plan()).map(|plan| Consent::to(plan.hash))
        };
        let consent = consent.inspect_err(|refusal| self.refused(refusal)).ok()?;
        let (answer, reply) = oneshot::channel();
        let is_save = self.shared.with(|sim| sim.defect == Some(Defect::SaveConfirmed));
        let face = if is_save { Frontend::File } else { Frontend::Cli };
        let source = Requester { face, who: "somebody".to_owned(), typed: None };
        drop(self.inbox.send(Message::Request(Request::Apply { change, consent, source, answer })));
        Some(Pending::Change(reply))
    }
}

fn describe(command: Option<&Command>) -> String {
    match command {
        Some(Command::Plain(input)) => format!("{input:?}"),
        Some(command) => format!("{command:?}"),
        None => String::new(),
    }
}

/// Converts a command into a change. Returns `None` if it is not one.
fn change(sim: &mut Simulation, command: &Command, state: &Controller) -> Option<Change> {
    // tidy: reads the format of a scenario
    let hosts = |action, host: &String| Edit::Hosts {
        action,
        hosts: vec![host.clone()],
        abandon_data: false,
    };
    let mut change = Change::from(match command {
        Command::Plain(input) | Command::Override(input) => edit(input, state)?,
        Command::OneOff(_) | Command::Interrupt | Command::Data(_) => return None,
        Command::Up => {
            oracle::sent_file(sim);
            let shape = Box::new(super::recovery::as_sent(sim, sim.file.1.as_deref()?));
            Edit::File { shape, digest: fleet::digest(sim.file.0) }
        }
        Command::Drain(host) if sim.defect != Some(Defect::DrainIsCordon) => {
            hosts(HostAction::Drain, host)
        }
        Command::Cordon(host) | Command::Drain(host) => hosts(HostAction::Cordon, host),
        Command::Forget(host) => hosts(HostAction::Forget, host),
        Command::Uncordon(host) => hosts(HostAction::Uncordon, host),
        Command::Migrate(group, to) => {
            Edit::Migrate { group: group.parse().ok()?, to: to.parse().ok()? }
        }
        Command::MoveVolume(to) | Command::RestoreOn(to) => {
            Edit::MoveVolume(reconciler_core::volume_move::MoveRequest {
                volume: "data".parse().ok()?,
                to: to.clone(),
                is_restored: matches!(command, Command::RestoreOn(_)),
                abandon_data: false,
            })
        }
        Command::Restore(None) if sim.defect == Some(Defect::RollbackTooFar) => {
            Edit::Restore { groups: Vec::new(), to: Some(1) }
        }
        Command::Restore(None) if sim.defect == Some(Defect::RollbackOfCodeOnly) => {
            let groups = state.shape().groups().map(|group| group.group.clone());
            Edit::Restore { groups: groups.collect(), to: None }
        }
        Command::Restore(_) if sim.defect == Some(Defect::RollbackDeploys) => {
            return change(sim, &Command::Up, state);
        }
        Command::Restore(to) => Edit::Restore { groups: Vec::new(), to: *to },
        Command::RestoreGroup(group) => {
            Edit::Restore { groups: vec![group.parse().ok()?], to: None }
        }
        Command::RollingRestart(group) => Edit::RollingRestart { subjects: vec![group.clone()] },
        Command::SetVariable(value) => set_variable(sim, *value, state),
        Command::ClearExpiry => Edit::ClearExpiry { groups: Vec::new(), reset: true },
        Command::Run(job) => Edit::Run { groups: vec![job.parse().ok()?] },
    });
    if matches!(command, Command::Plain(Input::Stop(subject)) if subject == fleet::VOLUMES_SUBJECT)
    {
        change = change.deleting(DeleteVolumes::All);
    }
    if sim.overrides_maintenance() {
        change.override_maintenance = Some("it cannot wait".to_owned());
    }
    // The archive is unpacked before the driver is asked to continue there.
    if let Command::RestoreOn(host) = command {
        let now = sim.now();
        sim.attachments.whole.0.insert(host.clone(), now);
    }
    truth::sent(sim, command);
    sim.truth.oracle.returns_to = None;
    sim.history.answers.requested_at = sim.now();
    Some(change)
}

/// The edit that a server makes of `env set` or `env unset`.
fn set_variable(sim: &Simulation, value: Option<u32>, state: &Controller) -> Edit {
    let mut edit = VariablesEdit::default();
    edit.note.values.variables = Some(format!("variables-{}", sim.now()));
    edit.note.values.overriding.extend(value.map(|_| VARIABLE.to_owned()));

    let services = state.shape().groups().filter(|group| group.policy.kind == GroupKind::Service);
    for group in services.skip(usize::from(sim.defect == Some(Defect::VariableDropped))) {
        let env = [(VARIABLE.to_owned(), value.map(|value| value.to_string()))].into();
        edit.groups.insert(group.group.clone(), BootEdit { env, ..BootEdit::default() });
    }
    Edit::Variables(Box::new(edit))
}

/// Converts an input into an edit of the live shape. Returns `None` if it is not an edit.
fn edit(input: &Input, state: &Controller) -> Option<Edit> {
    // tidy: reads the format of a scenario
    let groups = |name: &str| Some(vec![name.parse().ok()?]);
    let subjects = |name: &str| vec![name.to_owned()];
    Some(match input {
        Input::Scale(group, count) => {
            Edit::Counts { counts: BTreeMap::from([(group.parse().ok()?, *count)]) }
        }
        Input::Revise(name, revision) => {
            let live = state.shape().group(&name.parse().ok()?)?;
            let group = Group {
                name: name.clone(),
                count: 0,
                provider: live.spec.provider.to_string(),
                kind: live.policy.kind,
                surge: 0,
                after: None,
                probed: false,
            };
            let spec = std::sync::Arc::new(fleet::spec(&group, *revision));
            let mut shape = state.shape().with_specs([(name.parse().ok()?, spec)]);
            if name == fleet::ATTACHED_GROUP {
                shape = fleet::changed(&shape, name, Clone::clone).ok()?;
            }
            Edit::File { shape: Box::new(shape), digest: format!("{name} at {revision}") }
        }
        Input::Restart(subject) => Edit::Restart { subjects: subjects(subject) },
        Input::Stop(subject) if subject.starts_with(fleet::RUN_SUBJECT) => Edit::Down,
        Input::Stop(subject) => Edit::Stop { subjects: subjects(subject) },
        Input::Start(subject) => Edit::Start { subjects: subjects(subject) },
        Input::Pause(group) => Edit::Pause { groups: groups(group)? },
        Input::Resume(group) => Edit::Resume { groups: groups(group)? },
        Input::Rollback(group) => Edit::Rollback { groups: groups(group)? },
        Input::File(..)
        | Input::BadFile
        | Input::Release(..)
        | Input::Fault(..)
        | Input::Listing(..)
        | Input::BlindLook
        | Input::Exit(..)
        | Input::Ill(..)
        | Input::Mute(..)
        | Input::Vanish(..)
        | Input::Foreign(..)
        | Input::Crash(..)
        | Input::Stall(..)
        | Input::Takeover(..)
        | Input::Quit(..)
        | Input::Clock(..)
        | Input::SlowDisk(..)
        | Input::FullDisk => return None,
    })
}
