//! `levelhead run GROUP -- COMMAND`: runs a command in a new node, which is removed afterwards.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, IsTerminal as _},
    sync::Arc,
};

use driver_client::DriverClient;
use driver_controller::{StartMode, clock::millis, snapshot::published::Snapshot};
use driver_mailbox::message::StopReason;
use driver_protocol::{Consent, Edit, ExecRequest, Frontend, Requester};
use reconciler_core::id::GroupId;
use tui_session::{
    args::flags::ApplyFlags,
    attach::Session,
    context::{Context, who},
    output::{
        exit::{Exit, Failure},
        print,
    },
};

use super::{command::take_turn, one};

/// The arguments of `run` for a command.
#[derive(Debug, clap::Args)]
pub struct OneOff {
    /// A program and its arguments, to run in a new node of the group instead of the job.
    #[arg(value_name = "COMMAND", last = true, conflicts_with_all = ["dry_run", "confirm", "detach"])]
    command: Vec<String>,
    /// Give the command a terminal even if input or output is redirected.
    #[arg(short, long, requires = "command")]
    tty: bool,
    /// Never give the command a terminal.
    #[arg(short = 'T', long, requires = "command", conflicts_with = "tty")]
    no_tty: bool,
    /// Accepted for `-it`. Input is always passed on.
    #[arg(short, long, hide = true, requires = "command")]
    interactive: bool,
}

impl OneOff {
    pub const fn is_given(&self) -> bool {
        !self.command.is_empty()
    }

    /// Returns the exit code of the command.
    pub async fn run(
        &self,
        context: &Context,
        groups: &[GroupId],
        flags: &ApplyFlags,
    ) -> Result<u8, Failure> {
        let [group] = groups else {
            let failure = Failure::new(Exit::Usage, "a command runs in one group");
            return Err(failure.hint("write `levelhead run GROUP -- COMMAND`"));
        };
        let mut request = ExecRequest::new(group.to_string(), self.command.clone(), who());
        request.new_node_within = Some(millis(flags.timeout));
        if self.tty || (!self.no_tty && io::stdin().is_terminal() && io::stdout().is_terminal()) {
            one::ask_for_terminal(&mut request);
        }
        let has_terminal = request.terminal.is_some();
        let built = tui_release::first_node_edit(context, groups, &BTreeMap::new())?;
        let turn = take_turn(context).await?;
        let _log = context.log()?;
        let mut session = Session::open(context, StartMode::Waiting, flags.pace).await?;
        note_other_release(&session.link, group).await;
        let opened = async {
            if let Some(edit) = built {
                record_image(&session.link, edit).await?;
            }
            Ok::<_, Failure>(session.link.exec(request).await?)
        };
        let opened = Box::pin(opened).await;
        drop(turn);
        let outcome = match opened {
            Ok(command) => tokio::select! {
                code = one::attend(command, has_terminal) => code,
                failure = session.own.failed() => return Err(failure),
            },
            Err(failure) => Err(failure),
        };
        let _turn = outlast_others(context, &session.link).await?;
        let closed = session.close(StopReason::Done).await;
        outcome.and_then(|code| closed.map(|_| code))
    }
}

/// Gives a group without nodes its image. That replaces no node, so nobody is asked.
async fn record_image(link: &DriverClient, edit: Edit) -> Result<(), Failure> {
    let plan = link.propose(edit.clone().into()).await?;
    let source = Requester { face: Frontend::Cli, who: who(), typed: None };
    link.confirm(edit.into(), Consent::to(plan.hash), source).await?;
    Ok(())
}

/// Says so if the command gets a release that the group's nodes have not all reached.
async fn note_other_release(link: &DriverClient, group: &GroupId) {
    let Ok(view) = link.run_view(None).await else { return };
    let Some(group) = view.groups.iter().find(|it| it.group == *group) else { return };
    if let Some(update) = group.update.as_ref().filter(|it| !it.reverts && it.ready < group.want) {
        print::note(format!(
            "note: the command gets the newest release of {}, which {} of its {} nodes run so far",
            group.group, update.ready, group.want
        ));
    }
}

/// Keeps an embedded driver running for the one-off commands that have attached to it. Returns the
/// turn, so that no more of them attach while it stops.
async fn outlast_others(context: &Context, link: &DriverClient) -> Result<Option<File>, Failure> {
    let DriverClient::Embedded(handle) = link else { return Ok(None) };
    let is_free = |it: &Arc<Snapshot>| !it.is_driving() || it.shape().one_offs().next().is_none();
    let is_clean = |it: &Arc<Snapshot>| {
        let mut records = it.cluster().groups().flat_map(|(_, group)| group.records());
        is_free(it) && !records.any(|it| it.spec.is_one_off() && it.hold.is_none())
    };
    let mut published = handle.published();
    loop {
        let turn = take_turn(context).await?;
        if is_free(&published.borrow()) {
            return Ok(turn);
        }
        drop(turn);
        print::note("waiting for another one-off command, which uses the driver of this one");
        // That command may be next in a pipeline, and wait for the end of its input.
        if let Ok(null) = File::options().read(true).write(true).open("/dev/null") {
            let _still_open = (rustix::stdio::dup2_stdin(&null), rustix::stdio::dup2_stdout(&null));
        }
        let interrupted = one::interruption()?;
        tokio::select! {
            ended = async { published.wait_for(is_clean).await.is_err() } => if ended { return Ok(None) },
            _ = interrupted => return Ok(None),
        }
    }
}
