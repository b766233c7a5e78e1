//! One `up` in a checkout, which follows the real steps on simulated servers.

use driver_relocation::steps::{
    directory::{self, Directory},
    moving::{self, Arrival, Backup, Cleanup},
    recovery::{self, Consent},
    retirement::{self, Rival},
};
use reconciler_core::id::Fence;

use super::{
    faults::{RelocationDefect as Defect, StepFault},
    invariants,
    play::Simulation,
    world::{Journal, SERVERS, Server, Write},
};
use crate::scenario::event::Broken;

/// The reason that a command has ended early.
pub(super) enum Abort {
    Failed,
    Broken(Broken),
}

type Outcome<T = ()> = Result<T, Abort>;

impl Simulation {
    /// Runs `up` with `[driver] host` set to `host`.
    pub(super) fn up(&mut self, host: usize, consent: Consent) -> Outcome {
        let mut starts = [host].into_iter().chain(SERVERS);
        match starts.find_map(|start| self.follow_marks(start)) {
            None => self.recover(host, consent)?,
            Some(source) if source != host => self.transfer(source, host)?,
            Some(_) if self.has(Defect::MarkKept) => {}
            Some(_) => self.perform("stay", host, |_| vec![Write::Mark(None)])?,
        }
        if consent != Consent::Given {
            return Ok(());
        }
        self.clean_up(host)?;
        self.world.servers[host].apply(Write::KeepSecrets);
        self.world.deploy_on(host);
        self.retire_rivals(host)
    }

    fn has(&self, defect: Defect) -> bool {
        self.defect == Some(defect)
    }

    fn happens(&mut self, one_in: u64) -> bool {
        self.has_faults && self.rng.one_in(one_in)
    }

    fn directory(&self, server: usize) -> Directory {
        self.world.servers[server].directory()
    }

    /// Performs a step on `server`. `writes` gives its effect in the server's present state.
    fn perform(
        &mut self,
        step: &'static str,
        server: usize,
        writes: impl Fn(&Server) -> Vec<Write>,
    ) -> Outcome {
        let mut all = writes(&self.world.servers[server]);
        if !self.happens(4) {
            return self.write(server, &all);
        }
        let fault = *self.rng.pick(&StepFault::ALL);
        self.coverage.entry(step).or_default().insert(fault);
        match fault {
            StepFault::Before => all.clear(),
            StepFault::Within => {
                let made = self.rng.between(1, all.len().saturating_sub(1) as u64);
                all.truncate(usize::try_from(made).unwrap_or_default());
            }
            StepFault::After => {}
            StepFault::Twice => {
                self.write(server, &all)?;
                return self.write(server, &writes(&self.world.servers[server]));
            }
        }
        self.write(server, &all)?;
        Err(Abort::Failed)
    }

    fn write(&mut self, server: usize, writes: &[Write]) -> Outcome {
        for write in writes {
            self.world.servers[server].apply(*write);
            self.world.writes += 1;
            invariants::after_write(&self.world).map_err(Abort::Broken)?;
        }
        Ok(())
    }

    fn follow_marks(&self, start: usize) -> Option<usize> {
        let mut servers = Vec::new();
        let mut chain = Vec::new();
        let mut next = Some(start);
        while let Some(server) = next.filter(|server| !servers.contains(server)) {
            if self.world.servers[server].is_down {
                return None;
            }
            let mut directory = self.directory(server);
            if self.has(Defect::FencesNotCompared) {
                directory.fence = Fence::default();
            }
            servers.push(server);
            chain.push(directory);
            next = self.world.servers[server].mark;
        }
        directory::current(&chain).map(|position| servers[position])
    }

    fn transfer(&mut self, from: usize, to: usize) -> Outcome {
        let mut backup = Backup::NotMade;
        let mut journal = Journal::default();
        loop {
            let mut source = self.directory(from);
            source.is_marked |= backup == Backup::Held && self.has(Defect::CancelIgnored);
            let destination = self.directory(to);
            match moving::next_step(moving::Observed { source, destination, backup }) {
                moving::Step::Unmark => {
                    self.perform("unmark", from, |_| vec![Write::Mark(None)])?;
                }
                moving::Step::Leave => {
                    self.perform("leave", from, |_| {
                        vec![Write::StopDriver, Write::Mark(Some(to))]
                    })?;
                    journal = self.world.servers[from].journal.unwrap_or_default();
                    backup = Backup::Held;
                    if self.happens(10) {
                        // Somebody whose file still names the source runs `up`.
                        self.write(from, &[Write::Mark(None), Write::KeepSecrets])?;
                        self.world.deploy_on(from);
                    }
                }
                moving::Step::Arrive => {
                    let first = [Write::KeepSecrets, Write::CameFrom(Some(from))];
                    self.perform("arrive", to, |server| install(server, &first, journal))?;
                    self.world.servers[to].start_driver();
                    backup = Backup::Delivered;
                }
                moving::Step::Done => return Ok(()),
                moving::Step::Refuse(_) => return Err(Abort::Failed),
            }
        }
    }

    fn clean_up(&mut self, host: usize) -> Outcome {
        let Some(source) = self.world.servers[host].came_from else { return Ok(()) };
        let mut has_tried_source = false;
        loop {
            let names_source = self.world.servers[host].came_from.is_some();
            match moving::next_cleanup(Arrival { names_source, has_tried_source }) {
                Cleanup::ClearSource => {
                    has_tried_source = true;
                    let is_reached = !self.happens(3) && !self.world.servers[source].is_down;
                    if is_reached && self.directory(source).is_marked {
                        self.perform("clear", source, |_| {
                            vec![Write::RemoveSecrets, Write::SetAside]
                        })?;
                    }
                }
                Cleanup::ForgetSource => {
                    self.perform("forget", host, |_| vec![Write::CameFrom(None)])?;
                }
                Cleanup::Done => return Ok(()),
            }
        }
    }

    fn recover(&mut self, host: usize, mut consent: Consent) -> Outcome {
        let lost = self.world.copied_from;
        let mut tried = 0;
        loop {
            let observed = recovery::Observed {
                consent,
                destination: self.directory(host),
                lacks_note: lost != host && self.world.servers[host].noted_as_lost != Some(lost),
                copies: self.world.copies.len(),
                tried,
            };
            match recovery::next_step(observed) {
                recovery::Step::Ask => consent = Consent::Declined,
                recovery::Step::NoteLost => self.note_lost(host, Some(lost))?,
                recovery::Step::Preview(_) if !self.has(Defect::PreviewInstalls) => return Ok(()),
                recovery::Step::Install(position) | recovery::Step::Preview(position) => {
                    tried += 1;
                    let Some(mut copy) = self.world.copies[position] else { continue };
                    if !self.has(Defect::FenceNotRaised) {
                        copy.fence = recovery::fence_of_hosts(copy.fence);
                    }
                    self.perform("install", host, |server| install(server, &[], copy))?;
                }
                recovery::Step::Deploy => return Ok(()),
                recovery::Step::DeployWithoutJournal => {
                    return self.write(host, &[Write::Restore(Journal::default())]);
                }
                recovery::Step::Refuse(_) => return Err(Abort::Failed),
            }
        }
    }

    fn note_lost(&mut self, host: usize, lost: Option<usize>) -> Outcome {
        self.perform("note", host, |_| vec![Write::NoteLost(lost)])
    }

    fn retire_rivals(&mut self, host: usize) -> Outcome {
        for other in SERVERS {
            let ours = &self.world.servers[host];
            let theirs = &self.world.servers[other];
            let rival = Rival {
                directory: theirs.directory(),
                is_noted: ours.noted_as_lost == Some(other)
                    && !self.has(Defect::MarkedServerSkipped),
                is_newer: theirs.lineage().supersedes(&ours.lineage()),
            };
            if other != host && !theirs.is_down && retirement::is_due(rival) {
                self.note_lost(host, Some(other))?;
                self.retire(other, host)?;
                self.note_lost(host, None)?;
            }
        }
        Ok(())
    }

    fn retire(&mut self, old: usize, successor: usize) -> Outcome {
        let mut may_have_nodes = true;
        loop {
            let server = &self.world.servers[old];
            let observed = retirement::Observed {
                may_have_driver: server.has_driver,
                names_successor: server.mark == Some(successor),
                may_have_nodes,
                may_have_secrets: server.has_secrets,
                has_journal: server.journal.is_some(),
            };
            let (step, write) = match retirement::next_step(observed) {
                retirement::Step::StopDriver => ("stop driver", Write::StopDriver),
                retirement::Step::Mark => ("mark", Write::Mark(Some(successor))),
                retirement::Step::RemoveNodes => {
                    self.remove_nodes(old)?;
                    may_have_nodes = false;
                    continue;
                }
                retirement::Step::RemoveSecrets => ("remove secrets", Write::RemoveSecrets),
                retirement::Step::SetAside => ("set aside", Write::SetAside),
                retirement::Step::Done => return Ok(()),
            };
            self.perform(step, old, |_| vec![write])?;
        }
    }

    fn remove_nodes(&mut self, old: usize) -> Outcome {
        match self
            .perform("remove nodes", old, |server| vec![Write::RemoveNode; server.extra_nodes])
        {
            Err(Abort::Failed) if self.has(Defect::FailedRemovalIgnored) => Ok(()),
            outcome => outcome,
        }
    }
}

/// The writes that give `server` a journal. One that has the run refuses.
fn install(server: &Server, first: &[Write], journal: Journal) -> Vec<Write> {
    if server.admits_driver() {
        return Vec::new();
    }
    [first, &[Write::SetAside, Write::Restore(journal), Write::Mark(None)]].concat()
}
