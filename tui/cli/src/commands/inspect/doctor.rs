//! `levelhead doctor`: checks the local setup, or runs the conformance suite on a provider.

use std::{io, path::Path, time::Duration};

use checkpoint::{etcd::Denials, local::check_modes, store::OpenError};
use driver_runtime::{Offline, StartError};
use executor_kit::conformance::{self, Outcome as CheckOutcome, Report, SuiteOptions};
use executor_plugin::{ProviderEnv, secret::Secrets};
use reconciler_core::{
    desired::Timeouts,
    id::{GroupId, ProviderName, Uuid},
};
use rustix::{
    fs::{Access, access, statvfs},
    io::Errno,
};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        features, print,
    },
};

/// The space that a new journal and its write-ahead log need.
const MIN_FREE_BYTES: u64 = 256 * 1024;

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
    let factory = context.catalogue.get(&decl.kind).ok_or_else(|| {
        Failure::new(
            Exit::Unavailable,
            format!("this build has no provider of kind `{}`", decl.kind),
        )
    })?;
    // Use a separate directory, so that the suite cannot touch the run's fence or leases.
    let scratch = context.paths.dir().join("doctor").join(name.as_str());
    let (base_dir, secrets) =
        (context.base_dir(), tui_session::visit::secrets(&context.base_dir()));
    let place = ProviderEnv { state_dir: scratch, base_dir, secrets };
    let run = Uuid::from_bytes(*uuid::Uuid::new_v4().as_bytes());
    let group: GroupId = "doctor".parse().map_err(|error: reconciler_core::id::IdError| {
        Failure::new(Exit::Internal, error.to_string())
    })?;
    let shape = &context.loaded.shape;
    let placement = &shape.run_settings().placement;
    let groups =
        || shape.groups().filter(|it| placement.providers_of(&it.group, &it.spec).contains(&name));
    let image = groups().find_map(|group| group.spec.shape.image.clone());
    // A group's table for this kind of provider says which machines may be rented.
    let example = groups().find(|group| group.spec.provider_settings(&decl.kind).next().is_some());
    let (mut options, mut declared) =
        (SuiteOptions::new(name.clone(), group, run), decl.options.clone());
    let timeouts = groups().map(|group| &group.policy.timeouts);
    let boot = factory.runs_on_hosts(&declared).then(|| time_for_machine(timeouts));
    options.bound += factory.boot_time(&declared).or(boot).unwrap_or_default();
    if let Some(example) = example.filter(|_| factory.rents_machines(&declared)) {
        options.shape = example.spec.shape.clone();
        options.shape.labels.retain(|name, _| name.contains(&format!(".for.{}.", decl.kind)));
    }
    if image.is_some() {
        // Use a new revision each time, so that an earlier run of the suite has not locked the
        // image.
        options.shape.labels.insert("trial".to_owned(), run.to_string());
    }
    options.shape.image = image;
    factory.configure_for_conformance(&mut declared, &mut options.once);
    let provider = factory.build(&declared, &place).map_err(|error| {
        Failure::new(Exit::Unavailable, tui_session::output::exit::chain(&error))
    })?;
    let report = conformance::run(provider, options).await;
    // Volumes that the image declares would outlive the test nodes.
    if let Ok(Some(store)) = factory.data_store(&declared, &place, run)
        && let Err(error) = async { store.delete(&store.list().await?).await }.await
    {
        print::note(format!("warning: cannot delete the data of the test nodes: {error}"));
    }
    show(context, &report)
}

/// How long a machine may take to boot and receive the binary: as long as a driver would wait.
fn time_for_machine<'a>(of_groups: impl Iterator<Item = &'a Timeouts>) -> Duration {
    let longest = of_groups.map(|timeouts| timeouts.endpoint).max();
    Duration::from_millis(longest.unwrap_or_else(|| Timeouts::default().endpoint).get())
}

fn show(context: &Context, report: &Report) -> Outcome {
    let mut failed = 0;
    for check in &report.checks {
        let (word, why) = match &check.outcome {
            CheckOutcome::Passed => ("passed", None),
            CheckOutcome::Failed(why) => {
                failed += 1;
                ("FAILED", Some(why.clone()))
            }
            CheckOutcome::Skipped(why) => ("skipped", Some(why.clone())),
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
