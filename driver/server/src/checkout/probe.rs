//! Asks hosts whether they have the run's journal, or a copy of it.

use executor_plugin::journal_copy::CopyInfo;
use executor_remote::link::{Link, Target};
use executor_util::task::SpawnBoxed as _;
use tokio::task::JoinSet;
use tracing::debug;

use super::Checkout;
use crate::{error::Outcome, hosts::Host};

/// Prints a line if the directory `$1` has a journal of the run `$2` or a mark, and one for each copy.
const PROBE: &str = "cd; r=\"${1#\"~/\"}\"; s=\"$r/drivers/$2/state\"; \
    if test -e \"$s/journal.db\" || test -e \"$s/moved.json\"; then echo; echo levelhead-has-run; fi; \
    for f in \"$r\"/runs/*/journal-copy/info.json; do echo; cat \"$f\" 2>/dev/null; done; echo";

/// The traces of the run on the hosts.
#[derive(Default)]
pub(super) struct Traces {
    /// The hosts that have had the run's driver.
    pub(super) servers: Vec<Host>,
    /// The newest comes first.
    pub(super) copies: Vec<FoundCopy>,
    /// The hosts that have not answered.
    pub(super) silent: Vec<Target>,
}

pub(super) struct FoundCopy {
    pub(super) host: Host,
    pub(super) info: CopyInfo,
}

impl Checkout {
    /// A host that cannot be reached is left out. The hosts still admit no second journal.
    pub(super) fn probe(&self, hosts: Vec<Host>) -> Outcome<Traces> {
        let silent = hosts.iter().map(|host| host.target.clone()).collect();
        let answers = self.block_on(async {
            let mut probes = JoinSet::new();
            for host in
                hosts.into_iter().filter(|host| self.why_unreachable(&host.target).is_none())
            {
                let link = self.link(host.target.clone(), &host.options);
                probes.spawn_boxed(ask(host, link, self.run.to_string()));
            }
            probes.join_all().await
        })?;
        let mut traces = Traces { silent, ..Traces::default() };
        for (host, output) in answers {
            traces.silent.retain(|target| output.is_empty() || *target != host.target);
            if output.lines().any(|line| line == "levelhead-has-run") {
                traces.servers.push(host.clone());
            }
            for info in
                output.lines().filter_map(|line| serde_json::from_str::<CopyInfo>(line).ok())
            {
                if info.run == self.run && self.declared.is_none_or(|uuid| uuid == info.uuid) {
                    traces.copies.push(FoundCopy { host: host.clone(), info });
                }
            }
        }
        // A replaced driver may have written its copy later.
        traces.copies.sort_by_key(|copy| {
            std::cmp::Reverse((copy.info.fence, copy.info.generation, copy.info.made_at))
        });
        Ok(traces)
    }
}

async fn ask(host: Host, link: Link, run: String) -> (Host, String) {
    let output =
        link.script(PROBE, &[driver_relocation::peer::remote_dir(&host.options), &run]).await;
    let output = output.unwrap_or_else(|error| {
        debug!(%error, host = %host.target, "cannot ask a host for the run");
        String::new()
    });
    (host, output)
}
