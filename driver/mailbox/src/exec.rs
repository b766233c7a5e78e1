//! Prepares a command for a node: chooses the node, and journals the event.

use std::{sync::Arc, time::Duration};

use checkpoint::model::event::Subject;
use driver_controller::snapshot::published::Snapshot;
use driver_protocol::{ExecRequest, Refusal, RefusalKind, refusal::refuse};
use executor_plugin::{AccessError, BoxFuture, ExecCall, ExecIo, NodeRef};
use executor_secret::Secrets;
use reconciler_core::{
    effect::ExitStatus,
    id::{GroupId, LogicalNodeId},
    observed::NodeRecord,
};

use super::{handle::Handle, message::Request};

/// The command that opens the best shell that a node has.
const SHELL: [&str; 3] = ["sh", "-c", "command -v bash >/dev/null && exec bash; exec sh"];
/// The most characters of a requester's name. A longer one could push the command out of the event.
pub(super) const WHO_MAX: usize = 160;

/// A command that starts when it is first polled.
pub type Running = BoxFuture<'static, Result<ExitStatus, Refusal>>;

impl Handle {
    /// Journals `request`, and returns its slot and the command. The command outlives the driver.
    #[doc(hidden)]
    pub async fn exec(
        &self,
        request: ExecRequest,
        io: ExecIo,
    ) -> Result<(LogicalNodeId, Running), Refusal> {
        if request.attach {
            return self.attach(request, io).await;
        }
        if let Some(limit) = request.new_node_within {
            return self.exec_in_new_node(request, limit, io).await;
        }
        self.exec_in_node(request, io).await
    }

    pub(super) async fn exec_in_node(
        &self,
        mut request: ExecRequest,
        io: ExecIo,
    ) -> Result<(LogicalNodeId, Running), Refusal> {
        // This waits until the providers have been listed.
        self.ping().await?;
        let snapshot = self.published().borrow().clone();
        let (record, node) = choose(&snapshot, &request.subject)?;
        let (slot, provider) = (node.request.slot.clone(), node.request.spec.provider.clone());
        if request.forward_to == Some(ExecRequest::FIRST_PORT) {
            request.forward_to = Some(first_port(record)?);
        }

        let text = describe(&request, &slot.group, &self.reach().secrets);
        let is_shell = request.command.is_empty();
        let argv = if is_shell { SHELL.map(str::to_owned).to_vec() } else { request.command };
        let mut call = ExecCall::new(node, argv);
        if let Some(port) = request.forward_to {
            call.argv = vec!["on-node".to_owned(), "forward".to_owned(), port.to_string()];
            call.is_own = true;
            call.needs_network = true;
            call.forward_to = Some(port);
        }
        (call.terminal, call.has_ended) = (request.terminal, has_ended(record));
        // An interactive shell ignores SIGTERM, so it keeps the short default.
        if !is_shell {
            call.grace = Duration::from_millis(record.policy.stop_grace.get());
        }
        let term = request.terminal.map(|_| request.term.unwrap_or_else(|| "xterm".to_owned()));
        call.env.extend(term.map(|term| ("TERM".to_owned(), term)));
        let stopped =
            self.reach().access.provider(&provider).ok().filter(|_| record.is_machine_stopped());
        let stopped = stopped.map(|provider| (provider, call.node.clone()));
        let name = slot.to_string();
        let failed = move |error: AccessError| {
            let (kind, why) = if error == AccessError::Unsupported {
                (RefusalKind::Invalid, format!("its provider `{provider}` does not support exec"))
            } else {
                (RefusalKind::Unavailable, error.to_string())
            };
            let hint = Some(format!("levelhead explain {name}"));
            Refusal { hint, ..refuse(kind, format!("cannot run a command in {name}: {why}")) }
        };
        let state = (snapshot.cluster().snapshot(), Arc::clone(snapshot.shape()));
        let running = self.reach().access.exec(call, io, state).await.map_err(&failed)?;
        if record.has_machine() {
            self.request(|answer| Request::KeepMachine(slot.clone(), answer)).await?;
        }
        let subject = Subject::Slot(slot.clone());
        let permit =
            self.request(|answer| Request::Record { subject, kind: "exec", text, answer }).await?;
        let start_machine = async move {
            if let Some((provider, node)) = &stopped
                && let Some(machines) = provider.abilities().machines
            {
                machines.start(&permit, node).await.map_err(AccessError::Failed)?;
            }
            Ok(())
        };
        if !snapshot.is_driving() {
            // The command's own driver stops before the command runs, which can end the permit.
            start_machine.await.map_err(&failed)?;
            return Ok((slot, Box::pin(async move { running.await.map_err(failed) })));
        }
        let running = async move {
            start_machine.await?;
            running.await
        };
        Ok((slot, Box::pin(async move { running.await.map_err(failed) })))
    }
}

/// True if the node has completed or failed. Its lease may still have its files.
pub(super) fn has_ended(record: &NodeRecord) -> bool {
    let has_failed =
        record.hold.is_some() || record.backoff.failures > 0 || record.awaits_last_fetch();
    let is_paused = record.has_machine() && record.has_run();
    record.is_completed() || ((has_failed || is_paused) && !record.may_run())
}

/// The attempt of the slot or group `subject` to run in. A ready one is preferred.
pub(super) fn choose<'a>(
    snapshot: &'a Snapshot,
    subject: &str,
) -> Result<(&'a NodeRecord, NodeRef), Refusal> {
    let cluster = snapshot.cluster();
    let group = subject.parse::<GroupId>().ok();
    let group = group.filter(|it| snapshot.shape().group(it).is_some());
    let records: Vec<&NodeRecord> = if let Some(group) = &group {
        cluster.group(group).into_iter().flat_map(|it| it.records()).map(|it| &**it).collect()
    } else if let Some(record) = subject.parse().ok().and_then(|slot| cluster.record(&slot)) {
        vec![record]
    } else {
        let refusal =
            refuse(RefusalKind::Invalid, format!("there is no node or group `{subject}`"));
        return Err(Refusal { hint: Some("`levelhead status` lists them".to_owned()), ..refusal });
    };
    let attempts = records.iter().flat_map(|record| record.attempts());
    let usable = attempts.filter(|it| it.stage.workload().is_some() || has_ended(it));
    let usable = usable.filter_map(|it| Some((it, NodeRef::of(it, snapshot.shape().uuid)?)));
    usable.min_by_key(|(it, _)| (has_ended(it), it.is_stopping(), !it.is_ready())).ok_or_else(
        || {
            let text = match group {
                _ if records.iter().any(|it| it.is_released()) => {
                    format!("{subject} has completed, and has no machine any more")
                }
                Some(group) => format!("no node of {group} is running"),
                None => format!("{subject} is not running"),
            };
            let hint = Some(format!("levelhead explain {subject}"));
            Refusal { hint, ..refuse(RefusalKind::Unavailable, text) }
        },
    )
}

/// The port on which the node's program listens. A container's host may publish it as another.
fn first_port(node: &NodeRecord) -> Result<u16, Refusal> {
    let assigned = |name: &String| node.stage.endpoint()?.ports.get(name).copied();
    let name = node.spec.boot.ports.first();
    name.and_then(|name| node.spec.port(name).port.or_else(|| assigned(name))).ok_or_else(|| {
        let slot = &node.slot;
        refuse(RefusalKind::Invalid, format!("{slot} has no port in `boot.ports`"))
            .with_hint(format!("levelhead port {slot} PORT --forward"))
    })
}

/// The text of the event. Secrets are redacted before quoting, which could change them.
fn describe(request: &ExecRequest, group: &GroupId, secrets: &Secrets) -> String {
    let who: String = request.who.chars().take(WHO_MAX).collect();
    if let Some(port) = request.forward_to {
        return format!("{who} forwarded port {port}");
    }
    if request.command.is_empty() {
        return format!("{who} opened a shell");
    }
    if secrets.withheld(group).is_some() {
        return format!("{who} ran a command, which is withheld because a secret cannot be read");
    }
    let words = request.command.iter().map(|word| secrets.cleaned(word));
    format!("{who} ran: {}", shell_words::join(words))
}
