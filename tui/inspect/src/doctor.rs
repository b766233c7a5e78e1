//! `levelhead doctor`: checks the local setup, or has the driver test a provider.

use std::{io, path::Path, time::Duration};

use checkpoint::{etcd::Denials, local::check_modes, store::OpenError};
use driver_client::Offline;
use driver_controller::StartMode;
use driver_event_loop::providers::StartError;
use executor_plugin::ProviderEnv;
use executor_secret::Secrets;
use reconciler_core::id::ProviderName;
use rustix::{
    fs::{Access, access, statvfs},
    io::Errno,
};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Outcome},
        features, print,
    },
};

/// The space that a new journal and its write-ahead log need.
const MIN_FREE_BYTES: u64 = 256 * 1024;

pub async fn run(context: &Context, provider: Option<&str>) -> Outcome {
    let options = context.options(StartMode::Waiting, Duration::ZERO);
    Box::pin(driver_doctor::destroy_abandoned(&options)).await?;
    if let Some(name) = provider {
        return super::provider_test::run(context, name).await;
    }
    let exit = check_environment(context)?;
    tui_change::provider::check(context).await.map(|()| exit)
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
    print::line(format!("file      {} is valid", context.file_name()));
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
