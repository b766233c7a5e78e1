//! Builds a bundle. A part that cannot be read is listed as left out, and the others are kept.

use std::{fs, os::unix::fs::MetadataExt as _, time::Duration};

use checkpoint::sqlite::maintenance::{
    inspect::{self, Kind, Which},
    verify,
};
use driver_client::Offline;
use driver_config::ConfigError;
use driver_controller::system_clock;
use driver_protocol::query;
use serde_json::{Value, json};
use tui_session::{
    context::Context,
    output::exit::{Failure, chain},
};

use super::{bundle::Bundle, known_values, logs, run::Run, scrub::Scrubber};
use crate::status;

/// The most rows of one table, and the most nodes.
const ROWS_MAX: u16 = 2_000;
/// The most names from the state directory.
const NAMES_MAX: usize = 200;
/// How long a driver or the providers may take for one part.
const PART_TIME: Duration = Duration::from_secs(10);

const TABLES: [(Kind, &str, &str); 5] = [
    (Kind::Events, "journal/events.jsonl", "Events, newest first"),
    (Kind::Operations, "journal/operations.jsonl", "Operations, newest first"),
    (Kind::Steps, "journal/steps.jsonl", "Steps of operations, newest first"),
    (Kind::Passes, "journal/passes.jsonl", "Reconcile passes, newest first"),
    (Kind::Records, "journal/records.jsonl", "Records of nodes and resources"),
];

pub(super) async fn bundle(run: &Run<'_>, node_output: bool) -> Bundle {
    // This updates the copy of a journal in etcd, so it comes first.
    let context = run.open();
    let file = rendered(run);
    let tables = TABLES.map(|(kind, ..)| {
        inspect::rows(run.paths.dir(), &Which::Newest(kind, u32::from(ROWS_MAX) + 1))
    });
    let secrets = known_values::gather(run, file.as_ref().ok(), tables.iter().flatten().flatten());
    let mut bundle = Bundle::new(Scrubber::new(secrets, node_output));

    bundle.document("system.json", "Version, system and names of state files", system(run));
    match file {
        Ok(file) => bundle.document("cluster.toml", "The file with its inputs filled in", file),
        Err(error) => {
            bundle.document("errors.json", "Errors in the cluster file", error.to_json());
            bundle
                .leave_out("cluster.toml", "it cannot be loaded, so it cannot be redacted safely");
        }
    }
    Box::pin(add_status(&mut bundle, run, &context)).await;
    match Box::pin(in_time(&context, async |context| context.query(query::Metrics).await)).await {
        Ok(text) => bundle.text("metrics.prom", "Prometheus metrics", &text, None),
        Err(why) => bundle.leave_out("metrics.prom", &why),
    }
    match verify::journal(run.paths.dir()) {
        Ok(report) => bundle.document("journal/verify.json", "Integrity check", json!(report)),
        Err(error) => bundle.leave_out("journal/verify.json", &chain(&error)),
    }
    for ((_, name, about), rows) in TABLES.into_iter().zip(tables) {
        match rows {
            Ok(rows) => bundle.rows(name, about, rows, ROWS_MAX.into()),
            Err(error) => bundle.leave_out(name, &chain(&error)),
        }
    }
    logs::add_driver_logs(&mut bundle, &run.paths);
    if node_output {
        match Box::pin(in_time(&context, logs::node_output)).await {
            Ok(output) => output.add_to(&mut bundle),
            Err(why) => bundle.leave_out("output of nodes", &why),
        }
    } else {
        bundle.leave_out("output of nodes", "--node-output adds it");
    }
    bundle.leave_out("values of variables and headers", "always");
    bundle.leave_out("secrets, env files, keys, tokens, volumes and the journal's file", "always");
    bundle
}

fn rendered(run: &Run<'_>) -> Result<Value, ConfigError> {
    let text = driver_config::render(
        &driver_config::stand_in::read(run.file)?,
        &run.config.inputs,
        run.catalogue,
    )?;
    Ok(toml::from_str(&text).unwrap_or_default())
}

/// Reads one part of an opened run, or says why that failed.
async fn in_time<T>(
    context: &Result<Context, Failure>,
    read: impl AsyncFnOnce(&Context) -> Result<T, Failure>,
) -> Result<T, String> {
    let context = context.as_ref().map_err(|failure| failure.message.clone())?;
    let late = |_elapsed| format!("there was no response within {} s", PART_TIME.as_secs());
    let result = tokio::time::timeout(PART_TIME, read(context)).await.map_err(late)?;
    result.map_err(|failure| failure.message)
}

/// Adds the current status or, if that is not available, the one in the journal.
async fn add_status(bundle: &mut Bundle, run: &Run<'_>, context: &Result<Context, Failure>) {
    let (mut view, about) = match in_time(context, status::read).await.map(|status| json!(status)) {
        Ok(view) => (view, "Status of the run"),
        Err(why) => {
            bundle.leave_out("current status", &why);
            let Some(view) = journaled(run) else { return };
            (view, "Status of the run, from the journal alone")
        }
    };
    let nodes = view.as_object_mut().and_then(|view| view.remove("nodes"));
    let mut nodes: Vec<Value> = nodes.and_then(|it| it.as_array().cloned()).unwrap_or_default();
    nodes.sort_by_key(|node| node["ready"] == true);
    bundle.document("status.json", about, view);
    bundle.rows("nodes.jsonl", "Status of nodes, unready ones first", nodes, ROWS_MAX.into());
}

fn journaled(run: &Run<'_>) -> Option<Value> {
    let offline = Offline::open(&run.paths).ok()?;
    let (name, uuid) = offline.identity()?;
    Some(json!(offline.published(&name, uuid, system_clock()()).run_view()))
}

fn system(run: &Run<'_>) -> Value {
    let (dir, uname) = (run.paths.dir(), rustix::system::uname());
    let mut entries: Vec<_> = fs::read_dir(dir).into_iter().flatten().flatten().collect();
    entries.sort_by_key(fs::DirEntry::file_name);
    let describe = |entry: &fs::DirEntry| {
        let (name, found) = (entry.file_name(), entry.metadata().ok()?);
        let mode = format!("{:o}", found.mode());
        Some(json!({"name": name.to_string_lossy(), "bytes": found.len(), "mode": mode}))
    };
    let disk = rustix::fs::statvfs(dir).ok();
    json!({
        "version": env!("CARGO_PKG_VERSION"),
        "commit": tui_session::version::Build::own().commit,
        "kernel": uname.release().to_string_lossy(),
        "architecture": std::env::consts::ARCH,
        "is_root": rustix::process::geteuid().is_root(),
        "has_driver": Offline::is_driven(&run.paths).ok(),
        "file": run.file.to_string_lossy(),
        "state": {
            "dir": dir.to_string_lossy(),
            "network_filesystem": checkpoint::local::network_filesystem(dir),
            "free_bytes": disk.map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize)),
            "files": entries.iter().take(NAMES_MAX).filter_map(describe).collect::<Vec<_>>(),
        },
    })
}
