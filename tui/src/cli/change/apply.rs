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

use super::{kills::Kills, prompt::ask, request::Way, wait};
use crate::cli::{
    args::flags::Going,
    commands::deploy::{plan, volumes::Deletion},
    output::{
        exit::{Exit, Failure, Outcome},
        plan_text, print,
    },
    session::{attach::Session, context::who, driver_gone, logging, signals::Stops},
};

/// The plan that was shown; with a generation, what it became since is confirmed as well.
#[derive(Clone, Copy)]
struct Shown {
    hash: PlanHash,
    since: Option<Generation>,
}

/// Plans `edit`, has it confirmed by the person, and carries it out. `words` are the verb and what it names.
/// The data of the slots that `volumes` removes is deleted.
///
/// The plan is made before the run is taken: a change that is not confirmed leaves no trace, and the hash that was
/// shown stays good. Who said yes beforehand said it to whatever it takes, so that is planned anew while there is time.
pub(crate) async fn change(
    mut way: Way<'_>,
    edit: Edit,
    words: &str,
    volumes: Option<&Edit>,
) -> Outcome {
    let mut log = None;
    loop {
        let plan = match way.planned(&edit).await {
            Err(failure) if failure.exit == Exit::Journal && way.context.bring_up()? => continue,
            plan => plan?,
        };
        if let Some(path) = plan::applied_elsewhere(way.context) {
            print::note(plan::path_note(way.context, &path));
        }
        let deletion = match volumes {
            Some(removal) => Deletion::of(way.context, removal).await?,
            None => Deletion::default(),
        };
        let (hash, plan) = (plan.hash, deletion.bind(plan));
        for line in deletion.lines(&plan) {
            print::note(line);
        }
        let mut said = way.going.said();
        if !way.going.yes && !plan.empty {
            let begun = Instant::now();
            said = ask(&plan, !deletion.is_empty()).await?;
            way.patience = way.patience.without(begun);
            if said.is_none() {
                let failure = Failure::new(Exit::Refused, "not confirmed; nothing was changed");
                let again = format!("levelhead {words} {}", plan_text::confirmation(&plan));
                return Err(failure.hint(again));
            }
        }
        let going = &Going { typed: said, ..way.going.clone() };
        let told = Way { going, ..way };
        let since = going.yes.then_some(plan.base);
        if since.is_some()
            && let Some(demand) = &plan.demand
        {
            demand.check(going.said().as_deref())?;
        }
        let shown = Shown { hash, since };
        match carry_out(&told, edit.clone(), shown, &mut log).await {
            Err(failure) if failure.exit == Exit::Stale && way.going.yes => {
                if way.patience.is_over() {
                    let over = way.patience.over("what is wanted did not hold still");
                    return Err(Failure { details: failure.details, ..over });
                }
                print::note("what is wanted moved meanwhile; planning anew");
            }
            outcome => return deletion.finish(way.context, &edit, outcome?).await,
        }
    }
}

/// Carries out `edit` under a plan that was shown before.
pub(crate) async fn confirmed(way: &Way<'_>, edit: Edit, hash: PlanHash) -> Outcome {
    way.context.bring_up()?;
    crate::cli::commands::repair::provider::check(way.context).await?;
    let done = plan::is_done(way.context, &edit, hash);
    if way.patience.wait(&way.context.first_look("a plan"), done).await?? {
        print::note("already succeeded: this plan was carried out before; nothing was changed");
        return Ok(Exit::Done);
    }
    confirmed_deleting(way, edit, hash, &Deletion::default()).await
}

/// Carries out the plan `hash`, and then deletes the data that was confirmed with it.
pub(crate) async fn confirmed_deleting(
    way: &Way<'_>,
    edit: Edit,
    hash: PlanHash,
    deletion: &Deletion,
) -> Outcome {
    let outcome = carry_out(way, edit.clone(), Shown { hash, since: None }, &mut None).await?;
    deletion.finish(way.context, &edit, outcome).await
}

/// The same, with the log that was begun by an earlier try: a process has one.
async fn carry_out(
    way: &Way<'_>,
    edit: Edit,
    shown: Shown,
    log: &mut Option<logging::Guard>,
) -> Outcome {
    let Way { context, going, patience } = way;
    if shown.since.is_none() && !context.is_driven()? {
        // Asked without the lock, so that a wrong hash leaves no trace, nor one for which too little was said: taking
        // the run raises the fence, and that makes the hash stale.
        let holds = plan::still_holds(context, &edit, shown.hash);
        let present = patience.wait(&context.first_look("a plan"), holds).await??;
        if let Some(demand) = &present.demand {
            demand.check(going.said().as_deref())?;
        }
    }
    if log.is_none() {
        *log = context.log()?;
    }
    let opening = Session::open(context, StartMode::Waiting, going.pace);
    let mut session = patience.wait("the driver's answer", opening).await??;
    let mut stops = Stops::listen()?;
    let outcome = go(way, &mut session, edit, shown, &mut stops).await;
    finish(session, outcome).await
}

async fn go(
    way: &Way<'_>,
    session: &mut Session,
    edit: Edit,
    shown: Shown,
    stops: &mut Stops,
) -> Outcome {
    let Way { context, going, patience } = way;
    if going.detach && session.is_own() {
        let failure = Failure::new(Exit::Usage, "--detach needs a driver that goes on");
        return Err(failure.hint("levelhead driver"));
    }
    let kills = Kills::new();
    let accepted = apply(way, session, &edit, shown);
    let generation = patience.wait(&context.first_look("its acceptance"), accepted).await??;
    if matches!(edit, Edit::Recover { verb: RecoveryVerb::Release, .. }) {
        print::note("closed where it stands; what is missing is planned anew by the driver");
        return Ok(Exit::Done);
    }
    if going.detach {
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
    wait::run(way, session, &edit, generation, stops, kills).await
}

/// Applies the plan that was shown; where the driver that was asked ends meanwhile, asks whoever has the run then.
///
/// Whether the change was taken up is not guessed: the journal knows the plans that were used, and where it does not
/// know this one, nothing was changed.
async fn apply(
    way: &Way<'_>,
    session: &mut Session,
    edit: &Edit,
    shown: Shown,
) -> Result<Generation, Failure> {
    let Way { context, going, .. } = way;
    for _ in 1..driver_gone::DRIVERS_TRIED {
        let answer = accept(way, session, edit, Consent::to(shown.hash)).await?;
        match (answer, shown.since) {
            (Ok(accepted), _) => return Ok(accepted.generation),
            (Err(CallError::Refused(refusal)), Some(since))
                if refusal.kind == RefusalKind::Stale =>
            {
                let consent = Consent::since(shown.hash, since);
                return apply_what_it_became(way, session, edit, consent).await;
            }
            (Err(error), _)
                if session.is_own() || context.named.is_some() || !driver_gone::is_gone(&error) =>
            {
                return Err(error.into());
            }
            (Err(_gone), _) => {}
        }
        // Only once the lock has passed on nothing more comes from who had it.
        drop(context.attached().await?);
        if Offline::was_used(&context.paths, shown.hash)? {
            *session = Session::open(context, StartMode::Driving, going.pace).await?;
            return Ok(session.link.view(None).await?.generation);
        }
        *session = Session::open(context, StartMode::Waiting, going.pace).await?;
    }
    Ok(accept(way, session, edit, Consent::to(shown.hash)).await??.generation)
}

/// Has the driver plan and confirm in one, so that no pass comes between; what it confirmed is shown.
async fn apply_what_it_became(
    way: &Way<'_>,
    session: &mut Session,
    edit: &Edit,
    consent: Consent,
) -> Result<Generation, Failure> {
    let accepted = match accept(way, session, edit, consent).await? {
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
        let plan = way.context.place.plan(*plan);
        plan_text::lines(&plan).iter().for_each(print::note);
    }
    Ok(accepted.generation)
}

/// Asks the driver once; the outer failure is that of a driver of our own.
async fn accept(
    way: &Way<'_>,
    session: &mut Session,
    edit: &Edit,
    consent: Consent,
) -> Result<Result<AcceptedView, CallError>, Failure> {
    let source = Requester { face: Frontend::Cli, who: who(), typed: way.going.said() };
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
