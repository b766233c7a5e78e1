//! The notes that come with the results of a job: what made them, and the output of each attempt.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use driver_protocol::Dollars;
use executor_plugin::{AccessError, LogChunk, LogRequest, NodeRef, Provider};
use executor_secret::Secrets;
use executor_util::{
    atomic_file::{if_found, write_private},
    placeholder::with_matrix,
    task::spawn_blocking,
};
use reconciler_core::{
    desired::ClusterShape,
    id::Uuid,
    observed::{LeaseFacts, NodeRecord, ProviderMetadata},
    redact::{MARK, Redacted, is_secret_key},
    time::Timestamp,
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::mpsc;

const RECORD: &str = "run.json";
/// The most bytes that are kept of each stream. A provider usually keeps fewer.
const LOG_MAX: usize = 64 << 20;
/// While a job runs, its output is copied at most this often.
const LOG_PERIOD: Duration = Duration::from_mins(1);

/// The content of [`RECORD`]. Earlier attempts stay as they were written.
#[derive(Default, Serialize, Deserialize)]
struct Record {
    attempts: Vec<Value>,
}

/// One attempt, as of a fetch.
#[derive(Serialize)]
pub struct Attempt {
    id: Uuid,
    command: String,
    variables: BTreeMap<String, String>,
    /// The value of `{index}`.
    index: u32,
    /// Those of its trial in a `matrix`.
    values: BTreeMap<String, String>,
    commit: Option<String>,
    revision: String,
    image: Option<String>,
    provider: String,
    host: Option<String>,
    lease: String,
    gpus: Option<u32>,
    /// The GPUs that were rented.
    gpu: Option<String>,
    /// The machine that the group asked its provider for.
    machine: BTreeMap<String, Value>,
    began: Option<String>,
    fetched: String,
    seconds: Option<u64>,
    price_per_hour: Option<Dollars>,
    cost: Option<Dollars>,
    completed: bool,
}

/// In training, `MAX_TOKENS` and `TOKENIZER` are settings.
fn names_secret(name: &str) -> bool {
    is_secret_key(
        &name
            .to_ascii_uppercase()
            .replace("TOKENIZER", "")
            .replace("MAX_TOKENS", "")
            .replace("NEW_TOKENS", ""),
    )
}

fn utc(at: Timestamp) -> String {
    let seconds = i64::try_from(at.as_millis() / 1_000).unwrap_or(0);
    jiff::Timestamp::from_second(seconds).unwrap_or_default().to_string()
}

impl Attempt {
    pub fn of(
        record: &NodeRecord,
        shape: &ClusterShape,
        secrets: &Secrets,
        now: Timestamp,
    ) -> Self {
        let spec = &record.spec;
        let values = record.job().map(|job| job.terms.values.clone()).unwrap_or_default();
        let clean = |text: &String| {
            Redacted::new(&secrets.cleaned(&with_matrix(text, &values))).to_string()
        };
        let mut variables = BTreeMap::new();
        for (name, value) in &spec.boot.env {
            variables.insert(
                name.clone(),
                if names_secret(name) { MARK.to_owned() } else { clean(value) },
            );
        }
        variables.extend(spec.boot.secret_env.keys().map(|name| (name.clone(), MARK.to_owned())));
        let releases = shape.origin().releases.list.iter().rev();
        let mut deploys = releases.filter(|release| {
            release.groups.get(&record.slot.group).is_some_and(|step| step.to == record.revision)
        });
        let tables = spec.stored_settings().filter_map(|(key, json)| {
            Some((key.strip_prefix("for.")?.to_owned(), serde_json::from_str(json).ok()?))
        });
        let lease = record.stage.lease();
        let price = lease.and_then(LeaseFacts::price);
        let began = record.job().and_then(|job| job.leased_at);
        let time = began.map(|began| now.since(began));
        Self {
            id: record.attempt.uuid,
            index: record.slot.index,
            // A secret is recognised by the word before it.
            command: clean(&spec.boot.command.join(" ")),
            variables,
            commit: deploys.find_map(|release| release.commit.as_ref()).map(ToString::to_string),
            revision: record.revision.to_string(),
            image: spec.shape.image.clone(),
            provider: spec.provider.to_string(),
            host: spec.site().map(str::to_owned),
            lease: lease.map(|lease| lease.id.to_string()).unwrap_or_default(),
            gpus: spec.shape.gpus,
            machine: tables.collect_tree(),
            began: began.map(utc),
            fetched: utc(now),
            seconds: time.map(|time| time.get() / 1_000),
            price_per_hour: price.map(Dollars::from),
            cost: price.zip(time).map(|(price, time)| price.over(time).into()),
            completed: record.is_completed(),
            gpu: lease.and_then(|lease| lease.handle.get(ProviderMetadata::GPU)).map(str::to_owned),
            values: executor_secret::written::shown_values(&values),
        }
    }

    /// Adds it to the record in `folder`, and returns the place for its output.
    pub fn write(&self, folder: &Path) -> io::Result<LogFiles> {
        let path = folder.join(RECORD);
        let json = if_found(fs::read(&path))?.unwrap_or_default();
        let mut record: Record = serde_json::from_slice(&json).unwrap_or_default();
        let own = serde_json::to_value(self)?;
        let known = record.attempts.iter().position(|attempt| attempt["id"] == own["id"]);
        let position = known.unwrap_or(record.attempts.len());
        record.attempts.truncate(position);
        record.attempts.push(own);
        write_private(&path, &serde_json::to_vec_pretty(&record)?)?;
        let file = |stream| folder.join(format!("attempt-{}.{stream}.log", position + 1));
        Ok(LogFiles { stdout: file("stdout"), stderr: file("stderr") })
    }
}

pub struct LogFiles {
    stdout: PathBuf,
    stderr: PathBuf,
}

#[derive(Debug, thiserror::Error)]
pub enum LogError {
    #[error(transparent)]
    Access(#[from] AccessError),
    #[error(transparent)]
    Local(#[from] io::Error),
}

impl LogFiles {
    pub fn are_recent(&self) -> bool {
        let age = || self.stdout.metadata().ok()?.modified().ok()?.elapsed().ok();
        age().is_some_and(|age| age < LOG_PERIOD)
    }

    /// Replaces them with the output that `provider` has of `node`.
    pub async fn copy(
        self,
        provider: &dyn Provider,
        node: &NodeRef,
        secrets: Secrets,
    ) -> Result<(), LogError> {
        let request =
            LogRequest::new(node.request.run, node.request.slot.clone(), vec![node.clone()]);
        let (sink, mut chunks) = mpsc::channel::<LogChunk>(16);
        let mut stdout = Vec::new();
        let mut stderr = Vec::new();
        let collect = async {
            while let Some(chunk) = chunks.recv().await {
                let bytes = if chunk.stream == "stderr" { &mut stderr } else { &mut stdout };
                bytes.extend(chunk.bytes);
                if bytes.len() > 2 * LOG_MAX {
                    bytes.drain(..bytes.len() - LOG_MAX);
                }
            }
        };
        tokio::join!(provider.logs(&request, sink), collect).0?;
        let write = move || {
            for (path, bytes) in [(self.stderr, stderr), (self.stdout, stdout)] {
                let text = String::from_utf8_lossy(&bytes[bytes.len().saturating_sub(LOG_MAX)..]);
                write_private(&path, secrets.cleaned(&text).as_bytes())?;
            }
            Ok(())
        };
        spawn_blocking(write).await.map_err(io::Error::from)?
    }
}
