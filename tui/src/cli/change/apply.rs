//! The way of every change: plan, confirm, apply, follow to the end.
//!
//! How a run is followed and summed up stands in `follow`.

use driver::{
    Consent, Frontend, Offline, Requester, StartMode, StopReason,
    api::CallError,
    view::{AcceptedView, Edit, RecoveryVerb, RefusalKind},
};
use reconciler_core::id::{Generation, PlanHash};
use tokio::time::Instant;

use super::{kills::Kills, prompt::ask, request::ChangeRequest, wait};
use crate::cli::{
    args::flags::ApplyFlags,
    commands::deploy::{plan, volumes::Deletion},
    output::{
        exit::{Exit, Failure, Outcome},
        plan_text, print,
    },
    session::{attach::Session, context::who, driver_gone, logging, signals::StopSignals},
};

/// The plan that was shown; with a generation, what it became since is confirmed as well.
#[derive(Clone, Copy)]
struct ConfirmedPlan {
    hash: PlanHash,
    since: Option<Generation>,
}

/// Plans `edit`, has it confirmed by the person, and carries it out. `words` are the verb and what it names.
/// The data of the slots that `volumes` removes is deleted.
///
/// The plan is made before the run is taken: a change that is not confirmed leaves no trace, and the hash that was
/// shown stays good. Who said yes beforehand said it to whatever it takes, so that is planned anew while there is time.
pub(crate) async fn change(
    mut request: ChangeRequest<'_>,
    edit: Edit,
    words: &str,
    volumes: Option<&Edit>,
) -> Outcome {
    let mut log = None;
    loop {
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
        for line in deletion.lines(&plan) {
            print::note(line);
        }
        let mut confirmation = request.flags.confirmation();
        if !request.flags.yes && !plan.empty {
            let started = Instant::now();
            confirmation = ask(&plan, !deletion.is_empty()).await?;
            request.deadline = request.deadline.extended_by_time_since(started);
            if confirmation.is_none() {
                let failure = Failure::new(Exit::Refused, "not confirmed; nothing was changed");
                let again = format!("levelhead {words} {}", plan_text::confirmation(&plan));
                return Err(failure.hint(again));
            }
        }
        let flags = &ApplyFlags { typed: confirmation, ..request.flags.clone() };
        let confirmed_request = ChangeRequest { flags, ..request };
        let since = flags.yes.then_some(plan.base);
        if since.is_some()
            && let Some(demand) = &plan.demand
        {
            demand.check(flags.confirmation().as_deref())?;
        }
        let shown = ConfirmedPlan { hash, since };
        match execute(&confirmed_request, edit.clone(), shown, &mut log).await {
            Err(failure) if failure.exit == Exit::Stale && request.flags.yes => {
                if request.deadline.is_over() {
                    let over = request.deadline.over("what is wanted did not hold still");
                    return Err(Failure { details: failure.details, ..over });
                }
                print::note("what is wanted moved meanwhile; planning anew");
            }
            outcome => return deletion.finish(request.context, &edit, outcome?).await,
        }
    }
}

/// Carries out `edit` under a plan that was shown before.
pub(crate) async fn confirmed(request: &ChangeRequest<'_>, edit: Edit, hash: PlanHash) -> Outcome {
    request.context.migrate_journal()?;
    crate::cli::commands::repair::provider::check(request.context).await?;
    let done = plan::is_done(request.context, &edit, hash);
    if request.deadline.wait(&request.context.waiting_for("a plan"), done).await?? {
        print::note("already succeeded: this plan was carried out before; nothing was changed");
        return Ok(Exit::Done);
    }
    confirmed_deleting(request, edit, hash, &Deletion::default()).await
}

/// Carries out the plan `hash`, and then deletes the data that was confirmed with it.
pub(crate) async fn confirmed_deleting(
    request: &ChangeRequest<'_>,
    edit: Edit,
    hash: PlanHash,
    deletion: &Deletion,
) -> Outcome {
    let outcome =
        execute(request, edit.clone(), ConfirmedPlan { hash, since: None }, &mut None).await?;
    deletion.finish(request.context, &edit, outcome).await
}

/// The same, with the log that was begun by an earlier try: a process has one.
async fn execute(
    request: &ChangeRequest<'_>,
    edit: Edit,
    shown: ConfirmedPlan,
    log: &mut Option<logging::Guard>,
) -> Outcome {
    let ChangeRequest { context, flags, deadline } = request;
    if shown.since.is_none() && !context.is_driven()? {
        // Asked without the lock, so that a wrong hash leaves no trace, nor one for which too little was said: taking
        // the run raises the fence, and that makes the hash stale.
        let holds = plan::check_current(context, &edit, shown.hash);
        let present = deadline.wait(&context.waiting_for("a plan"), holds).await??;
        if let Some(demand) = &present.demand {
            demand.check(flags.confirmation().as_deref())?;
        }
    }
    if log.is_none() {
        *log = context.log()?;
    }
    let opening = Session::open(context, StartMode::Waiting, flags.pace);
    let mut session = deadline.wait("the driver's answer", opening).await??;
    let mut stops = StopSignals::listen()?;
    let outcome = apply_and_wait(request, &mut session, edit, shown, &mut stops).await;
    finish(session, outcome).await
}

async fn apply_and_wait(
    request: &ChangeRequest<'_>,
    session: &mut Session,
    edit: Edit,
    shown: ConfirmedPlan,
    stops: &mut StopSignals,
) -> Outcome {
    let ChangeRequest { context, flags, deadline } = request;
    if flags.detach && session.is_own() {
        let failure = Failure::new(Exit::Usage, "--detach needs a driver that goes on");
        return Err(failure.hint("levelhead driver"));
    }
    let kills = Kills::new();
    let accepted = apply(request, session, &edit, shown);
    let generation = deadline.wait(&context.waiting_for("its acceptance"), accepted).await??;
    if matches!(edit, Edit::Recover { verb: RecoveryVerb::Release, .. }) {
        print::note("closed where it stands; what is missing is planned anew by the driver");
        return Ok(Exit::Done);
    }
    if flags.detach {
        print::note(if matches!(edit, Edit::Resume { .. }) {
            format!("accepted; the update goes on, at generation {generation} as before")
        } else {
            format!("accepted as generation {generation}")
        });
        return Ok(Exit::Done);
    }
    if matches!(edit, Edit::Pause { .. }) {
        print::note("paused; an update that is under way goes on when it is resumed");
        return Ok(Exit::Done);
    }
    wait::run(request, session, &edit, generation, stops, kills).await
}

/// Applies the plan that was shown; where the driver that was asked ends meanwhile, asks whoever has the run then.
///
/// Whether the change was taken up is not guessed: the journal knows the plans that were used, and where it does not
/// know this one, nothing was changed.
async fn apply(
    request: &ChangeRequest<'_>,
    session: &mut Session,
    edit: &Edit,
    shown: ConfirmedPlan,
) -> Result<Generation, Failure> {
    let ChangeRequest { context, flags, .. } = request;
    for _ in 1..driver_gone::DRIVERS_TRIED {
        let answer = accept(request, session, edit, Consent::to(shown.hash)).await?;
        match (answer, shown.since) {
            (Ok(accepted), _) => return Ok(accepted.generation),
            (Err(CallError::Refused(refusal)), Some(since))
                if refusal.kind == RefusalKind::Stale =>
            {
                let consent = Consent::since(shown.hash, since);
                return apply_current_plan(request, session, edit, consent).await;
            }
            (Err(error), _)
                if session.is_own()
                    || context.remote.is_some()
                    || !driver_gone::is_gone(&error) =>
            {
                return Err(error.into());
            }
            (Err(_gone), _) => {}
        }
        // Only once the lock has passed on nothing more comes from who had it.
        drop(context.attached().await?);
        if Offline::was_used(&context.paths, shown.hash)? {
            *session = Session::open(context, StartMode::Driving, flags.pace).await?;
            return Ok(session.link.view(None).await?.generation);
        }
        *session = Session::open(context, StartMode::Waiting, flags.pace).await?;
    }
    Ok(accept(request, session, edit, Consent::to(shown.hash)).await??.generation)
}

/// Has the driver plan and confirm in one, so that no pass comes between; what it confirmed is shown.
async fn apply_current_plan(
    request: &ChangeRequest<'_>,
    session: &mut Session,
    edit: &Edit,
    consent: Consent,
) -> Result<Generation, Failure> {
    let accepted = match accept(request, session, edit, consent).await? {
        Ok(accepted) => accepted,
        Err(error) if driver_gone::is_gone(&error) => {
            // The hash of what it confirmed is not known here, so nobody can be asked whether it did.
            let text =
                "the driver ended before it answered; whether the change was made is not known";
            return Err(Failure::new(Exit::Unavailable, text).hint("levelhead status"));
        }
        Err(error) => return Err(error.into()),
    };
    if let Some(plan) = accepted.plan {
        print::note("the nodes moved meanwhile; this is done instead:");
        let plan = request.context.hints.plan(*plan);
        plan_text::lines(&plan).iter().for_each(print::note);
    }
    Ok(accepted.generation)
}

/// Asks the driver once; the outer failure is that of a driver of our own.
async fn accept(
    request: &ChangeRequest<'_>,
    session: &mut Session,
    edit: &Edit,
    consent: Consent,
) -> Result<Result<AcceptedView, CallError>, Failure> {
    let source = Requester { face: Frontend::Cli, who: who(), typed: request.flags.confirmation() };
    tokio::select! {
        answer = session.link.accept(edit.clone(), consent, source) => Ok(answer),
        failure = session.own.failed() => Err(failure),
    }
}

async fn finish(session: Session, outcome: Outcome) -> Outcome {
    let reason = match &outcome {
        Ok(Exit::Interrupted) => StopReason::Interrupted,
        Ok(Exit::Terminated) => StopReason::Terminated,
        Ok(_) | Err(_) => StopReason::Done,
    };
    match (session.close(reason).await, outcome) {
        // The first failure is the cause; a driver that failed with it says the same again.
        (_, Err(failure)) | (Err(failure), Ok(_)) => Err(failure),
        (Ok(_), Ok(exit)) => Ok(exit),
    }
}
