//! `levelhead doctor --provider`: has the driver test a provider, and shows the result.

use std::time::Duration;

use driver_client::Offline;
use driver_controller::{StartMode, system_clock};
use driver_doctor::{LiveRun, destroy_abandoned};
use driver_mailbox::{
    doctor::{Call, Progress, TestRequest, Verdict},
    message::StopReason,
};
use driver_protocol::RefusalCode;
use reconciler_core::id::{ProviderName, Uuid};
use tokio::signal::unix::{SignalKind, signal};
use tui_session::{
    attach::Session,
    context::{Context, who},
    driver_gone::is_gone,
    output::{
        exit::{Exit, Failure, Outcome},
        features, print,
    },
    signals::{StopSignals, exit_of},
};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(super) async fn run(context: &Context, name: &str) -> Outcome {
    let name: ProviderName = name.parse().map_err(|error: reconciler_core::id::IdError| {
        Failure::new(Exit::Invalid, error.to_string())
    })?;
    let Some(decl) = context.loaded.providers.get(&name) else {
        let known: Vec<&str> = context.loaded.providers.keys().map(ProviderName::as_str).collect();
        let failure = Failure::new(Exit::Invalid, format!("there is no provider `{name}`"));
        return Err(failure.hint(format!("the providers are: {}", known.join(", "))));
    };
    let request = TestRequest {
        id: Uuid::from_bytes(*uuid::Uuid::new_v4().as_bytes()),
        provider: name,
        declaration: decl.clone(),
        file: context.loaded.shape.clone(),
        who: who(),
    };
    let mut stops = StopSignals::listen()?;
    if context.check_may_lead().is_err() {
        return Box::pin(run_here(context, &request, &mut stops)).await;
    }
    let _log = context.log()?;
    let mut session = Session::open(context, StartMode::Waiting, Duration::ZERO).await?;
    let answer = session.link.doctor(&Call::Poll(request.id)).await;
    if answer.is_err_and(|error| error.code() == Some(&RefusalCode::NoRoute)) {
        return Box::pin(run_here(context, &request, &mut stops)).await;
    }
    let outcome = Box::pin(follow_test(context, &mut session, request, &mut stops)).await;
    let closed = session.close(StopReason::Done).await;
    let documents = context.options(StartMode::Waiting, Duration::ZERO).documents();
    for test in driver_doctor::open_tests(&documents, context.paths.dir()) {
        print::note(
            context.hints.text(&format!("warning: {}", features::provider_test_line(&test))),
        );
    }
    let exit = outcome?;
    closed.map(|_| exit)
}

/// Runs the test beside a driver that is older than 0.1.4, or that leads on another machine.
async fn run_here(context: &Context, request: &TestRequest, stops: &mut StopSignals) -> Outcome {
    print::note(format!(
        "warning: the driver is older or on another machine, and does not know this test; if it is \
         killed, `{}` destroys its nodes",
        context.command("doctor")
    ));
    // Only this command cleans up, so it outlives a closed terminal.
    let _hangups = signal(SignalKind::hangup())
        .map_err(|error| Failure::internal("cannot listen for signals", &error))?;
    let options = context.options(StartMode::Waiting, Duration::ZERO);
    let now = system_clock()();
    let live = Offline::open(&context.paths)?.published(&request.file.run, request.file.uuid, now);
    let run = LiveRun { shape: live.shape(), cluster: live.cluster(), ledger: &live.ledger };
    let ended = tokio::select! {
        progress = driver_doctor::run_without_journal(&options, &run, request, now) => Ok(progress),
        reason = stops.requested() => {
            print::note("interrupted; destroying the test nodes");
            Err(reason)
        }
    };
    destroy_abandoned(&options).await?;
    match ended {
        Ok(progress) => show(context, progress?),
        Err(reason) => Ok(exit_of(reason)),
    }
}

/// Has the driver run the test. The first signal cancels it, and the second one ends the wait.
async fn follow_test(
    context: &Context,
    session: &mut Session,
    request: TestRequest,
    stops: &mut StopSignals,
) -> Outcome {
    let id = request.id;
    let start = Call::Start(Box::new(request));
    let test = async {
        session.link.doctor(&start).await?;
        wait_for_end(context, session, &Call::Poll(id)).await
    };
    let reason = tokio::select! {
        progress = test => return show(context, progress?),
        reason = stops.requested() => reason,
    };
    print::note("interrupted; destroying the test nodes (Ctrl-C leaves that to a driver)");
    let cancel = Call::Cancel(id);
    tokio::select! {
        progress = wait_for_end(context, session, &cancel) => progress.map(|_| exit_of(reason)),
        reason = stops.requested() => Ok(exit_of(reason)),
    }
}

/// Repeats `call` until the test has ended. If the driver exits, the next one destroys the nodes.
async fn wait_for_end(
    context: &Context,
    session: &mut Session,
    call: &Call,
) -> Result<Progress, Failure> {
    loop {
        match session.link.doctor(call).await {
            Ok(progress) if progress.is_running => {}
            Ok(progress) => return Ok(progress),
            Err(error) if session.is_own() || !is_gone(&error) => return Err(error.into()),
            Err(_gone) => {
                *session = Session::open(context, StartMode::Waiting, Duration::ZERO).await?;
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn show(context: &Context, progress: Progress) -> Outcome {
    if let Some(error) = progress.error {
        return Err(Failure::new(Exit::Unavailable, error));
    }
    if progress.checks.is_empty() {
        let text = "the test was cancelled by `down`, or because its driver stopped";
        return Err(Failure::new(Exit::Unavailable, text).hint("levelhead events"));
    }
    let mut failed = 0;
    for check in progress.checks {
        let why = check.why;
        let word = match check.verdict {
            Verdict::Passed => "passed",
            Verdict::Failed => {
                failed += 1;
                "FAILED"
            }
            Verdict::Skipped => "skipped",
        };
        if context.global.json {
            let line = serde_json::json!({"check": check.name, "cites": check.cites, "outcome": word, "why": why.unwrap_or_default()});
            print::json(&line)?;
        } else {
            let why = why.map(|why| format!(": {why}")).unwrap_or_default();
            print::line(format!("{word:<8} {}{why}", check.name));
        }
    }
    if failed > 0 {
        return Err(Failure::new(Exit::Unavailable, format!("{failed} checks failed")));
    }
    print::note("the provider passed the conformance checks");
    Ok(Exit::Done)
}
