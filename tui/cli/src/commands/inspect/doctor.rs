//! `levelhead doctor`: checks the local setup, or has the driver test a provider.

use std::{io, path::Path, time::Duration};

use checkpoint::{etcd::Denials, local::check_modes, store::OpenError};
use driver_api::StopReason;
use driver_controller::StartMode;
use driver_doctor::{Call, Progress, TestRequest, Verdict};
use driver_runtime::{Offline, StartError};
use executor_plugin::ProviderEnv;
use executor_secret::Secrets;
use reconciler_core::id::{ProviderName, Uuid};
use rustix::{
    fs::{Access, access, statvfs},
    io::Errno,
};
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

/// The space that a new journal and its write-ahead log need.
const MIN_FREE_BYTES: u64 = 256 * 1024;
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) async fn run(context: &Context, provider: Option<&str>) -> Outcome {
    if let Some(name) = provider {
        return run_conformance(context, name).await;
    }
    let exit = check_environment(context)?;
    crate::commands::repair::provider::check(context).await.map(|()| exit)
}

/// Checks, without writing, that `dir` or its nearest existing ancestor is writable and not full.
fn check_writable(dir: &Path) -> io::Result<()> {
    let existing = dir.ancestors().find(|dir| dir.exists()).unwrap_or(dir);
    access(existing, Access::WRITE_OK)?;
    let disk = statvfs(existing)?;
    let free = if rustix::process::geteuid().is_root() { disk.f_bfree } else { disk.f_bavail };
    // A file system without a limit reports a total of zero.
    let is_full = (disk.f_blocks > 0 && free.saturating_mul(disk.f_frsize) < MIN_FREE_BYTES)
        || (disk.f_files > 0 && disk.f_ffree == 0);
    if is_full { Err(Errno::NOSPC.into()) } else { Ok(()) }
}

/// The backend that the provider `name` connects to, if it has one.
fn address(context: &Context, name: &ProviderName) -> Option<String> {
    let decl = context.loaded.providers.get(name)?;
    let (state_dir, base_dir) = (context.paths.provider(name), context.base_dir());
    let place = ProviderEnv { state_dir, base_dir, secrets: Secrets::default() };
    context.catalogue.get(&decl.kind)?.address(&decl.options, &place)
}

fn is_on_path(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|dir| access(dir.join(program), Access::EXEC_OK).is_ok())
}

/// Warns about the calls that etcd denies, if the journal is there.
fn check_etcd(context: &Context) -> Denials {
    let Ok(Some(cluster)) = context.cluster() else { return Denials::default() };
    let denials = cluster.denials().unwrap_or_else(|error| {
        print::note(format!("warning: cannot check the permissions in etcd: {error}"));
        Denials::default()
    });
    features::denial_lines(denials).into_iter().for_each(print::note);
    denials
}

fn check_environment(context: &Context) -> Outcome {
    let dir = context.paths.dir();
    check_modes(&context.paths).map_err(StartError::Journal)?;
    check_writable(dir).map_err(|error| {
        StartError::Journal(OpenError::Io { path: dir.to_owned(), source: error.into() })
    })?;
    context.filesystem_warning().into_iter().for_each(print::note);
    if context.loaded.shape.supply().threshold > 0 && !is_on_path("cosign") {
        print::note("warning: [supply] needs `cosign`, which is not on the PATH");
    }
    let (denials, driven) = (check_etcd(context), context.is_supervised()?);
    if context.global.json {
        let providers: Vec<_> = context
            .loaded
            .providers
            .iter()
            .map(|(name, decl)| {
                let mut provider = serde_json::json!({"name": name, "kind": decl.kind});
                if let Some(address) = address(context, name) {
                    provider["address"] = address.into();
                }
                provider
            })
            .collect();
        let mut report = serde_json::json!({
            "file": context.file,
            "state": context.paths.dir(),
            "records": Offline::open(&context.paths)?.records().len(),
            "driven": driven,
            "providers": providers,
        });
        if !denials.is_empty() {
            report["etcd_denies"] = serde_json::json!(denials);
        }
        print::json(&report)?;
        return Ok(Exit::Done);
    }
    let offline = Offline::open(&context.paths)?;
    print::line(format!("file      {} is valid", context.file.display()));
    print::line(format!("state     {}", context.paths.dir().display()));
    print::line(format!(
        "journal   {}",
        if offline.is_blank() {
            "none yet".to_owned()
        } else {
            format!("{} records", offline.records().len())
        }
    ));
    print::line(format!("driver    {}", if driven { "running" } else { "not running" }));
    for (name, decl) in &context.loaded.providers {
        let address = address(context, name).map(|it| format!(": {it}")).unwrap_or_default();
        print::line(format!("provider  {name} of kind {}{address}", decl.kind));
    }
    print::line(context.hints.text("next: `levelhead doctor --provider NAME` tests a provider"));
    Ok(Exit::Done)
}

async fn run_conformance(context: &Context, name: &str) -> Outcome {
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
    context.check_may_lead()?;
    let _log = context.log()?;
    let mut stops = StopSignals::listen()?;
    let mut session = Session::open(context, StartMode::Waiting, Duration::ZERO).await?;
    let outcome = Box::pin(follow_test(context, &mut session, request, &mut stops)).await;
    let closed = session.close(StopReason::Done).await;
    for test in
        driver_doctor::open_tests(&context.options(StartMode::Waiting, Duration::ZERO).documents())
    {
        print::note(
            context.hints.text(&format!("warning: {}", features::provider_test_line(&test))),
        );
    }
    let exit = outcome?;
    closed.map(|_| exit)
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
