//! Removes what the driver of a lost server has started on that server since it returned.
//!
//! Its journal is about to be set aside, so no driver would ever stop those nodes. Their data stays.

use checkpoint::{local::paths::StatePaths, model::recovered::Recovered, read_journal};
use driver_hosts::retirement::Leftovers;
use executor_gateway::protocol::{Member, Request};
use executor_remote::link::Target;
use reconciler_core::observed::NodeRecord;

use super::serve::Server;
use crate::{
    error::{Outcome, cannot},
    failure::{Exit, Failure, chain},
    front_end::Context,
    hosts,
    messages::{KnownNodes, Retirement},
};

impl Server<'_> {
    pub(super) fn known_nodes(&self, host: &Target) -> Outcome<KnownNodes> {
        let journal = read(&self.home.state())?;
        let providers = self.home.delivered()?.map(|file| file.startup.providers);
        let name = hosts::name_of(&providers.unwrap_or_default(), host);
        let attempts = journal.records.iter().flat_map(NodeRecord::attempts);
        let there = attempts.filter(|node| node.may_own() && node.spec.site() == Some(&name));
        Ok(KnownNodes {
            fence: journal.fence,
            attempts: there.map(|node| node.attempt.uuid).collect(),
        })
    }

    /// Call it once the driver has stopped.
    pub(super) fn remove_leftovers(&self, context: &Context, retirement: &Retirement) -> Outcome {
        let options = context.options();
        let providers = options.all_providers();
        let host = hosts::name_of(&providers, &retirement.own);
        let run = options.uuid;
        let KnownNodes { fence, attempts } = &retirement.known;
        let leftovers = Leftovers { host: &host, kept: attempts, fence: *fence };
        let removed = self.runtime.block_on(leftovers.remove(options));
        removed.map_err(|error| Failure::new(Exit::Unavailable, chain(&error)))?;
        if retirement.is_listed {
            return Ok(());
        }
        for provider in hosts::ssh_providers(&providers) {
            let member = Member { run, name: format!("{provider}/{host}") };
            let request = Request::Remove { member, fence: Some(*fence) };
            let removed = self.runtime.block_on(executor_gateway::send(&self.hello.root, &request));
            removed.map_err(cannot("remove the run from the gateway"))?;
        }
        Ok(())
    }
}

fn read(paths: &StatePaths) -> Outcome<Recovered> {
    let journal = read_journal(paths.dir()).and_then(|mut reader| reader.recovered());
    journal.map_err(|error| Failure::new(Exit::Journal, chain(&error)))
}
