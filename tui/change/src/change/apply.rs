//! Plans a change, has it confirmed and applies it.

use driver_api::RequestError;
use driver_client::Offline;
use driver_controller::StartMode;
use driver_mailbox::message::StopReason;
use driver_protocol::{
    Accepted, Consent, Edit, Frontend, Plan, RecoveryVerb, Refusal, RefusalCode, RefusalKind,
    Requester,
};
use reconciler_core::{
    id::{Fence, Generation, PlanHash},
    plan::DeleteVolumes,
};
use tokio::time::Instant;
use tui_session::{
    args::{flags::ApplyFlags, hash::HashPrefix},
    attach::Session,
    background::launcher::{Launcher, Starter},
    context::{Context, who},
    driver_gone, logging,
    output::{
        deploy_text,
        exit::{Exit, Failure, Outcome},
        plan_text, print,
    },
    remote_command,
    signals::{StopSignals, exit_of},
};

use super::{
    deploy::Deploy,
    domain_checks,
    kills::Kills,
    prompt::ask,
    renew::Renewed,
    request::ChangeRequest,
    turn::{Turn, yield_to_newer},
    wait,
};
use crate::{
    other_folder, plan,
    volumes::{Deletion, report_kept},
};

/// The plan that the user confirmed. With `since` (set by `--yes`, and for a removal), a newer plan for
/// the same edit is confirmed too, as long as the run is still at that generation.
#[derive(Clone, Copy)]
struct ConfirmedPlan<'a> {
    hash: PlanHash,
    since: Option<Generation>,
    /// The generation that the plan starts from.
    base: Generation,
    /// True if the driver on a server may be switched to this program first.
    may_upgrade: bool,
    /// The fence that the plan was made under, unless only its hash was given.
    fence: Option<Fence>,
    /// `None` if only its hash was given.
    plan: Option<&'a Plan>,
}

/// Plans `edit`, asks for confirmation and applies it. `words` is the verb with its arguments, for
/// hints. The data of the slots that `volumes` removes is deleted.
///
/// The plan is made without locking the run, so a declined change writes nothing and its hash stays
/// valid. With `--yes`, a stale plan is made again until the timeout.
pub async fn change(
    mut request: ChangeRequest<'_>,
    mut edit: Edit,
    words: &str,
    volumes: Option<&Edit>,
) -> Outcome {
    request.context.check_may_lead()?;
    if !request.is_step {
        deploy_text::announce(request.context);
    }
    remote_command::notes().iter().for_each(print::note);
    let mut log = None;
    let mut turn = Turn::default();
    loop {
        turn.take(&request, &mut edit).await?;
        let plan = match request.planned(&edit).await {
            Err(failure)
                if failure.exit == Exit::Journal && request.context.migrate_journal()? =>
            {
                continue;
            }
            plan => plan?,
        };
        if let Some(path) = plan::applied_elsewhere(request.context) {
            print::note(plan::path_note(request.context, &path));
        }
        let deletion = match volumes {
            Some(removal) => Deletion::of(request.context, removal).await?,
            None => Deletion::default(),
        };
        let (hash, plan) = (plan.hash, deletion.bind(plan));
        let yes = request.flags.yes || request.needs_no_question(&plan);
        if !request.is_step || !yes {
            plan_lines(&edit, &plan, &deletion).iter().for_each(print::note);
        } else if request.asks_only_if_costly {
            print_notes(&plan);
        }
        let repeated = format!("{words}{}", if request.flags.yes { " --yes" } else { "" });
        other_folder::check(&request, &plan, &deletion, Some(&repeated))?;
        request.check_window(&plan).map_err(|failure| request.with_deferral(failure, &edit))?;
        let mut confirmation = request.flags.confirmation();
        let upgrades = remote_command::current().is_some_and(|command| command.upgrades);
        if !yes && (!plan.empty || (upgrades && remote_command::terminals().0)) {
            turn.release();
            let started = Instant::now();
            confirmation = ask(&plan, !deletion.is_empty() || plan.deletes_volumes()).await?;
            request.deadline = request.deadline.extended_by_time_since(started);
            if confirmation.is_none() {
                return Err(not_confirmed(&request, &plan, words));
            }
            turn.take(&request, &mut edit).await?;
        }
        let flags = &ApplyFlags { yes, typed: confirmation, ..request.flags.clone() };
        let confirmed_request = ChangeRequest { flags, ..request };
        // A node that crashes while the question is open must not keep its group from being removed.
        let is_for_any_state = flags.yes || (edit.is_removal() && !plan.empty);
        let since = is_for_any_state.then_some(plan.base);
        if since.is_some()
            && let Some(demand) = &plan.demand
        {
            demand.require(flags.confirmation().as_deref())?;
        }
        // An empty plan needs no confirmation, but an upgrade does.
        let may_upgrade = !upgrades || flags.yes || flags.typed.is_some();
        let shown = ConfirmedPlan {
            hash,
            since,
            base: plan.base,
            may_upgrade,
            fence: Some(plan.bound.fence),
            plan: Some(&plan),
        };
        let outcome =
            execute(&confirmed_request, edit.clone(), shown, &deletion, (&mut log, &mut turn))
                .await;
        yield_to_newer(&mut edit);
        if outcome.is_err() && !keep_target(&mut edit, plan.returns_to) {
            return outcome;
        }
        if let Err(failure) = &outcome
            && let Some(RefusalCode::DeployInProgress { deploying }) = failure.refusal.as_deref()
        {
            turn.wait_for(&request, deploying).await?;
            continue;
        }
        match outcome {
            Err(failure) if failure.exit == Exit::Stale && plans_again(&request) => {
                if request.deadline.is_over() {
                    let over = request
                        .deadline
                        .over("the desired state kept changing; no plan was applied");
                    return Err(Failure { details: failure.details, ..over });
                }
                print::note("the desired state has changed; planning again");
            }
            outcome => {
                let outcome = outcome?;
                report_kept(request.context, &edit, outcome).await;
                return Ok(outcome);
            }
        }
    }
}

fn not_confirmed(request: &ChangeRequest<'_>, plan: &Plan, words: &str) -> Failure {
    let flags = if request.asks_only_if_costly {
        "--yes".to_owned()
    } else {
        plan_text::confirmation(plan)
    };
    Failure::new(Exit::Refused, "not confirmed; nothing was changed")
        .hint(format!("levelhead {words} {flags}"))
}

/// They warn of files that a new release leaves behind, for example.
fn print_notes(plan: &Plan) {
    for (group, notes) in &plan.notes {
        notes.iter().map(|note| format!("{group}: {note}")).for_each(print::note);
    }
}

fn plan_lines(edit: &Edit, plan: &Plan, deletion: &Deletion) -> Vec<String> {
    if let Edit::File { shape, .. } = edit {
        deploy_text::lines(plan, shape)
    } else {
        deletion.lines(plan)
    }
}

/// Gives a rollback the number of the release that its first plan `returns_to`. Another plan would
/// otherwise undo whatever was deployed in the meantime. Returns false if that is unknown.
fn keep_target(edit: &mut Edit, returns_to: Option<u64>) -> bool {
    let Edit::Restore { to, .. } = edit else { return true };
    *to = to.or(returns_to);
    to.is_some()
}

/// True if a stale plan is made again. `autoscale` can make one stale while a person reads it, and
/// they are then asked about the new one.
fn plans_again(request: &ChangeRequest<'_>) -> bool {
    request.flags.yes
        || request.asks_only_if_costly
        || request.context.loaded.shape.autoscaled().next().is_some()
}

/// Like [`confirmed`], for a hash that may be abbreviated.
pub(crate) async fn confirmed_by_prefix(
    request: &ChangeRequest<'_>,
    edit: Edit,
    prefix: HashPrefix,
) -> Outcome {
    request.context.migrate_journal()?;
    // A used plan takes precedence. It is never applied again, so a prefix that matches several
    // plans cannot change anything.
    let hash = match prefix.complete() {
        Some(hash) => hash,
        None => match plan::find_used(request.context, prefix)? {
            Some(used) => used,
            None => prefix.expand(request.planned(&edit).await?.hash),
        },
    };
    confirmed(request, edit, hash).await
}

/// Applies `edit` if `hash` is the hash of its plan.
pub async fn confirmed(request: &ChangeRequest<'_>, edit: Edit, hash: PlanHash) -> Outcome {
    request.context.migrate_journal()?;
    crate::provider::check(request.context).await?;
    let change = request.change(&edit);
    let done = plan::is_done(request.context, &change, hash);
    if request.deadline.wait(&request.context.waiting_for("a plan"), done).await?? {
        print::note("already succeeded: this plan was applied before; nothing was changed");
        return Ok(Exit::Done);
    }
    confirmed_deleting(request, edit, hash, &Deletion::default()).await
}

/// Applies the plan `hash`, then deletes the data that was confirmed with it.
pub(crate) async fn confirmed_deleting(
    request: &ChangeRequest<'_>,
    mut edit: Edit,
    hash: PlanHash,
    deletion: &Deletion,
) -> Outcome {
    let mut turn = Turn::default();
    turn.take(request, &mut edit).await?;
    if other_folder::shares_data(request.context) {
        other_folder::check(request, &request.planned(&edit).await?, deletion, None)?;
    }
    let shown = ConfirmedPlan {
        hash,
        since: None,
        base: Generation::new(0),
        may_upgrade: false,
        fence: None,
        plan: None,
    };
    let outcome = execute(request, edit.clone(), shown, deletion, (&mut None, &mut turn)).await?;
    report_kept(request.context, &edit, outcome).await;
    Ok(outcome)
}

/// Connects to a driver, applies the plan and waits. `log` is kept across retries, because logging
/// can be set up only once per process.
async fn execute(
    request: &ChangeRequest<'_>,
    edit: Edit,
    mut shown: ConfirmedPlan<'_>,
    deletion: &Deletion,
    (log, turn): (&mut Option<logging::Guard>, &mut Turn),
) -> Outcome {
    let ChangeRequest { context, flags, deadline, .. } = request;
    if tui_server::is_outdated(&edit)? {
        print::note(
            "the run's variables have changed in the meantime, so this plan is not applied",
        );
        return Ok(Exit::Stale);
    }
    let mut is_outdated =
        deadline.wait("the driver's response", Renewed::is_due(context, &edit)).await??;
    let mut fence = shown.fence;
    // A stale hash must not replace the files on a server either.
    let is_delivery = remote_command::current().is_some() && matches!(edit, Edit::File { .. });
    if shown.since.is_none() && (is_outdated || is_delivery || !context.is_driven()?) {
        context.check_may_lead()?;
        // Check the hash and the guardrails before taking the lock. Taking it raises the fence,
        // which would make the right hash stale after a typing error.
        let change = request.change(&edit);
        let holds = plan::check_current(context, &change, shown.hash);
        let present = deadline.wait(&context.waiting_for("a plan"), holds).await??;
        request.check_window(&present)?;
        fence = Some(present.bound.fence);
        if let Some(demand) = &present.demand {
            demand.require(flags.confirmation().as_deref())?;
        }
    }
    if log.is_none() {
        *log = context.log()?;
    }
    if is_delivery && shown.may_upgrade {
        let was_driven = context.is_driven()?;
        Box::pin(tui_server::upgrade_driver(context)).await?;
        // A new driver has another fence, which must not void the confirmation.
        if !was_driven || remote_command::current().is_some_and(|command| command.upgrades) {
            shown.since = Some(shown.base);
            is_outdated = Renewed::is_due(context, &edit).await?;
        }
    }
    let starting = Box::pin(tui_server::before_change(context, &edit));
    let _announced = deadline.wait("the start of the driver", starting).await??;
    let renewing = Renewed::begin(context, &edit, fence.filter(|_| is_outdated));
    let renewed = deadline.wait("the renewal of the driver", renewing).await??;
    let opening = Session::open(context, StartMode::Waiting, flags.pace);
    let mut session = deadline.wait("the driver's response", opening).await??;
    let mut stops = StopSignals::listen()?;
    // `up` decides about its driver itself, and a step leaves that to its command. A run that is
    // billed already has no driver because the user wants none.
    let may_leave_driver = session.is_own()
        && !request.is_step
        && !matches!(edit, Edit::File { .. } | Edit::Down)
        && !is_billed_or_timed(context);
    let outcome =
        apply_and_wait(request, &mut session, edit, shown, deletion, (renewed, turn), &mut stops)
            .await;
    turn.stops = Some(stops);
    let was_accepted = outcome.as_ref().err().is_none_or(|failure| failure.exit == Exit::TimedOut);
    let outcome = finish(session, outcome).await;
    if may_leave_driver && was_accepted && is_billed_or_timed(context) {
        Box::pin(leave_driver(context, flags)).await?;
    }
    outcome
}

/// True if a machine costs money, or a `ttl` is running. The change reports an unreadable journal.
fn is_billed_or_timed(context: &Context) -> bool {
    let Ok(Some(cost)) = Offline::cost(&context.paths) else { return false };
    !cost.per_hour.is_zero() || cost.groups.iter().any(|group| group.expires_at.is_some())
}

/// A run whose jobs had all finished has no driver, and `run`, `restart` or `scale` may rent again.
async fn leave_driver(context: &Context, flags: &ApplyFlags) -> Result<(), Failure> {
    let launcher = Launcher::new(Starter::Change, false);
    let (_, pid) = launcher.connect_lasting(context, flags.pace).await?;
    launcher.release().await;
    print::note(format!(
        "supervised in the background by process {pid}, until `down` or `driver --stop`"
    ));
    Ok(())
}

async fn apply_and_wait(
    request: &ChangeRequest<'_>,
    session: &mut Session,
    edit: Edit,
    shown: ConfirmedPlan<'_>,
    deletion: &Deletion,
    (renewed, turn): (Renewed, &mut Turn),
    stops: &mut StopSignals,
) -> Outcome {
    let ChangeRequest { context, flags, deadline, .. } = request;
    if flags.detach && session.is_own() {
        let failure = Failure::new(Exit::Usage, "--detach needs a running driver");
        return Err(failure.hint(if matches!(edit, Edit::File { .. }) {
            "levelhead up --detach"
        } else {
            "levelhead driver -d"
        }));
    }
    let mut kills = Kills::new();
    let checked = Box::pin(async {
        domain_checks::before(&session.link, &edit).await;
        Deploy::begin(request, &session.link, &edit).await
    });
    let checked = tokio::select! {
        biased;
        checked = deadline.wait("the driver's response", checked) => checked,
        reason = stops.requested() => Err(Failure::new(exit_of(reason), "interrupted; nothing was changed")),
    };
    let mut deploy = match checked {
        Ok(deploy) => deploy,
        Err(failure) => return renewed.finish(context, Err(failure)).await.and(Ok(Exit::Done)),
    };
    let accepted = apply(request, session, &edit, shown);
    let ships = matches!(&edit, Edit::File { shape, .. }
        if shape.groups().any(|it| it.spec.source().is_some() || it.spec.is_built()));
    let awaited = if ships {
        "the code to be unpacked and set up".to_owned()
    } else {
        context.waiting_for("the driver's acceptance")
    };
    let accepted = tokio::select! {
        biased;
        accepted = deadline.wait(&awaited, accepted) => match accepted {
            Err(_) if ships => Err(deadline.over("the deploy is cancelled: its setup did not end")),
            accepted => accepted,
        },
        // The driver cancels the setup once its request is dropped.
        reason = stops.requested(), if ships => Err(setup_interrupted(reason)),
    };
    let mut accepted = accepted.flatten();
    if let (Some(deploy), Err(failure)) = (&mut deploy, &mut accepted)
        && failure.exit == Exit::Refused
    {
        Box::pin(deploy.refused(&session.link, failure)).await;
    }
    let generation = renewed.finish(context, accepted).await?;
    turn.release();
    if let Some(deploy) = &mut deploy {
        Box::pin(deploy.accepted(&session.link)).await;
    }
    if matches!(edit, Edit::Recover { verb: RecoveryVerb::Release, .. }) {
        print::note("operation closed; the driver will plan any remaining work");
        return Ok(Exit::Done);
    }
    if edit == Edit::CancelDeferred || (flags.detach && request.is_step) {
        return Ok(Exit::Done);
    }
    if flags.detach {
        print::note(if matches!(edit, Edit::Resume { .. }) {
            format!("accepted as change {generation}; the update continues")
        } else {
            format!("accepted as change {generation}")
        });
        return Ok(Exit::Done);
    }
    if matches!(edit, Edit::Pause { .. }) {
        print::note("paused; no more nodes are replaced until the update is resumed");
        return Ok(Exit::Done);
    }
    if let Edit::Run { groups } = &edit
        && let Some(exit) = Box::pin(super::runs::wait(request, session, groups, stops)).await?
    {
        return Ok(exit);
    }
    let goal = wait::Goal { generation, plan: shown.plan };
    kills.deletes_data = !deletion.is_empty() || *request.delete_volumes == DeleteVolumes::All;
    if deletion.is_empty() {
        return wait::run(request, session, &edit, goal, stops, kills, deploy).await;
    }
    let task = Box::pin(deletion.begin(session, flags.confirmation())).await;
    let outcome = wait::run(request, session, &edit, goal, stops, kills, None).await;
    let deleted = match task {
        Ok(task) => Box::pin(deletion.finish(context, session, task, &outcome, stops)).await,
        Err(failure) => Err(failure),
    };
    let outcome = outcome?;
    deleted.map(|()| outcome)
}

/// Submits the confirmed plan, and fails over to the next driver if this one exits.
///
/// A leader that is lost may have stored the change in etcd, where this machine's copy of the
/// journal does not show it yet. From then on, no failure proves that nothing was changed.
async fn apply(
    request: &ChangeRequest<'_>,
    session: &mut Session,
    edit: &Edit,
    shown: ConfirmedPlan<'_>,
) -> Result<Generation, Failure> {
    let mut was_cut = false;
    let accepted = Box::pin(submit(request, session, edit, shown, &mut was_cut)).await;
    let is_unknown = was_cut && request.context.is_in_etcd();
    accepted.map_err(|failure| if is_unknown { cut_off() } else { failure })
}

fn setup_interrupted(reason: StopReason) -> Failure {
    let message = "interrupted; the deploy is cancelled, unless its setup had just finished";
    Failure::new(exit_of(reason), message).hint("levelhead history")
}

fn cut_off() -> Failure {
    Refusal::outcome_unknown(RefusalKind::Unavailable, "the driver exited before responding").into()
}

/// After a failover, the journal's list of used plans shows whether the change was accepted.
async fn submit(
    request: &ChangeRequest<'_>,
    session: &mut Session,
    edit: &Edit,
    shown: ConfirmedPlan<'_>,
    was_cut: &mut bool,
) -> Result<Generation, Failure> {
    let ChangeRequest { context, flags, .. } = request;
    for _ in 1..driver_gone::DRIVERS_TRIED {
        let answer = accept(request, session, edit, Consent::to(shown.hash)).await?;
        match (answer, shown.since) {
            (Ok(accepted), _) => return Ok(accepted.generation),
            (Err(RequestError::Refused(refusal)), Some(since))
                if refusal.kind == RefusalKind::Stale =>
            {
                let consent = Consent::since(shown.hash, since);
                return apply_current_plan(request, session, edit, consent, was_cut).await;
            }
            (Err(error), _)
                if session.is_own()
                    || context.remote.is_some()
                    || !driver_gone::is_gone(&error) =>
            {
                return Err(error.into());
            }
            (Err(_gone), _) => *was_cut = true,
        }
        // The old driver can still write until it has released the lock.
        drop(context.attached().await?);
        if Offline::was_used(&context.paths, shown.hash)? {
            *session = Session::open(context, StartMode::Driving, flags.pace).await?;
            return Ok(session.link.run_view(None).await?.generation);
        }
        *session = Session::open(context, StartMode::Waiting, flags.pace).await?;
    }
    Ok(accept(request, session, edit, Consent::to(shown.hash)).await??.generation)
}

/// Has the driver plan and confirm in one step, so that no pass can make the plan stale, and prints
/// the plan that it applied.
async fn apply_current_plan(
    request: &ChangeRequest<'_>,
    session: &mut Session,
    edit: &Edit,
    consent: Consent,
    was_cut: &mut bool,
) -> Result<Generation, Failure> {
    let ChangeRequest { context, flags, .. } = request;
    let mut answer = accept(request, session, edit, consent).await?;
    let is_cut = answer.as_ref().is_err_and(driver_gone::is_gone);
    if is_cut && !session.is_own() && context.remote.is_none() {
        *was_cut = true;
        // The consent is tied to a generation, so a successor refuses a change that was applied.
        *session = Session::open(context, StartMode::Waiting, flags.pace).await?;
        answer = accept(request, session, edit, consent).await?;
    }
    let accepted = match answer {
        Ok(accepted) => accepted,
        // The new plan's hash is unknown, so it cannot be looked up in the journal.
        Err(_) if is_cut => return Err(cut_off()),
        Err(error) => return Err(error.into()),
    };
    if let Some(plan) = accepted.plan.filter(|_| !request.is_step) {
        print::note("the nodes have changed in the meantime; applying this plan instead:");
        let plan = request.context.hints.proposed(*plan);
        plan_lines(edit, &plan, &Deletion::default()).iter().for_each(print::note);
    }
    Ok(accepted.generation)
}

/// Sends one request to the driver. The outer error means that the embedded driver failed.
async fn accept(
    request: &ChangeRequest<'_>,
    session: &mut Session,
    edit: &Edit,
    consent: Consent,
) -> Result<Result<Accepted, RequestError>, Failure> {
    let source = Requester { face: Frontend::Cli, who: who(), typed: request.flags.confirmation() };
    tokio::select! {
        biased;
        answer = session.link.confirm(request.change(edit), consent, source) => Ok(answer),
        failure = session.own.failed() => Err(failure),
        never = Box::pin(super::pulls::report(&session.link)) => match never {},
    }
}

async fn finish(session: Session, outcome: Outcome) -> Outcome {
    let reason = match &outcome {
        Ok(Exit::Interrupted) => StopReason::Interrupted,
        Ok(Exit::Terminated) => StopReason::Terminated,
        Ok(_) | Err(_) => StopReason::Done,
    };
    match (session.close(reason).await, outcome) {
        // Report the first failure. A failure on closing usually repeats it.
        (_, Err(failure)) | (Err(failure), Ok(_)) => Err(failure),
        (Ok(_), Ok(exit)) => Ok(exit),
    }
}
