//! Refuses the traffic of an expelled host until it has stopped the nodes that the run has given up.
//!
//! A caller names its host in the handshake. If that is expelled, the callee answers with [`EXPELLED`] and the
//! list. The caller has its host carry that out, and confirms with [`ACCEPTED`] on a later connection.

use std::{collections::BTreeMap, io, process::Stdio, sync::Mutex, time::Duration};

use executor_plugin::expelled::{TELL, UNCHECKED};
use executor_proxy::parts::log;
use executor_util::{mutex::locked, task};
use reconciler_model::{
    id::{PlanHash, Uuid},
    run_record::Expulsions,
};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::process::Command;

use crate::peer::ACCEPTED;

pub(crate) const EXPELLED: u8 = 2;
const LIST_MAX: u64 = 1 << 20;
const RETRY: Duration = Duration::from_secs(5);

/// The lists that this host has heard of, each with true once it is carried out.
static HEARD: Mutex<BTreeMap<(Uuid, String), bool>> = Mutex::new(BTreeMap::new());

/// The name of `host` as an application protocol, which gateways of earlier releases ignore.
pub(crate) fn caller_name(run: Uuid, host: &str) -> Vec<u8> {
    PlanHash::of(format!("{run} {host}").as_bytes()).short().into_bytes()
}

/// The part of `list` that concerns `caller`, if that is expelled.
pub(crate) fn notice_for(list: &Expulsions, run: Uuid, caller: &[u8]) -> Option<Expulsions> {
    let own = list.hosts.iter().find(|known| caller_name(run, &known.host) == caller)?;
    Some(Expulsions {
        recovery: list.recovery.clone(),
        hosts: vec![own.clone()],
        ..Expulsions::default()
    })
}

/// Returns once the caller has confirmed `notice`.
pub(crate) async fn tell(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    notice: &Expulsions,
) -> io::Result<()> {
    let text = serde_json::to_vec(notice)?;
    stream.write_u8(EXPELLED).await?;
    stream.write_u64(text.len() as u64).await?;
    stream.write_all(&text).await?;
    stream.flush().await?;
    stream.read_u8().await.map(drop)
}

/// Reads the list that follows [`EXPELLED`], and confirms it if it has been carried out.
pub(crate) async fn hear(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    run: Uuid,
) -> io::Result<()> {
    let length = stream.read_u64().await?.min(LIST_MAX);
    let mut text = String::new();
    stream.take(length).read_to_string(&mut text).await?;
    let is_done = *locked(&HEARD).entry((run, text.clone())).or_insert_with(|| {
        task::spawn(carry_out(run, text));
        false
    });
    if !is_done {
        return Err(io::Error::other("the run has given up nodes of this host"));
    }
    stream.write_u8(ACCEPTED).await?;
    stream.flush().await
}

async fn carry_out(run: Uuid, list: String) {
    log(format_args!("run {run} has given up nodes of this host; stopping them"));
    let mut shell = Command::new("/bin/sh");
    // The working directory is `gateway/MACHINE` in Levelhead's.
    let root = std::env::current_dir().unwrap_or_default().join("../..");
    shell.args(["-c", TELL, "sh"]).arg(root).args([&run.to_string(), &list]).stdin(Stdio::null());
    // The script may end this gateway and wait for its exit, so no thread may wait for the script.
    let failure = match shell.output().await {
        Err(error) => error.to_string(),
        Ok(output) if !output.status.success() => {
            String::from_utf8_lossy(&output.stderr).into_owned()
        }
        Ok(output) if output.stdout.starts_with(UNCHECKED.as_bytes()) => {
            "an earlier release has started them".to_owned()
        }
        Ok(_) => {
            locked(&HEARD).insert((run, list), true);
            return;
        }
    };
    log(format_args!("cannot stop the nodes of run {run}: {failure}"));
    tokio::time::sleep(RETRY).await;
    locked(&HEARD).remove(&(run, list));
}
