//! The walk's own list of whole releases, and the checks of each number that a command prints.
//!
//! The list has what the walk asked for and what the process table showed. A release that the walk did
//! not see end, such as a detached one, is missing from it, and its number is not checked.

use std::collections::BTreeMap;

use anyhow::Result;

use super::{
    client::{Ended, Exit},
    processes::{self, Node},
    project::{Fault, Version},
    promise::{Check, Promise},
    reports::History,
    site::Site,
};

/// The part of a node that a rollback restores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Content {
    /// The database has none.
    pub(super) version: Option<Version>,
    pub(super) edit: u32,
}

/// The content of each long-running group, by its name.
pub(super) type Groups = BTreeMap<String, Content>;

#[derive(Clone, Debug)]
struct Release {
    groups: Groups,
    /// The deploy that a plain rollback of this one returns to, if only one answer can be right.
    previous: Option<u64>,
}

#[derive(Default)]
pub(super) struct Oracle {
    releases: BTreeMap<u64, Release>,
    /// The deploy whose code is in effect, if the walk knows that.
    current: Option<u64>,
    /// The last number in `history` after the walk's last command. A later one has been made unseen.
    newest: u64,
    /// The releases of `env set` and `env unset` that have succeeded.
    variable_changes: Vec<u64>,
}

/// A command that may make a release.
#[derive(Debug, PartialEq, Eq)]
enum Request<'a> {
    Up,
    Variables,
    RollingRestart,
    Rollback { group: Option<&'a str>, to: Option<u64> },
}

impl<'a> Request<'a> {
    fn of(line: &'a str) -> Option<Self> {
        let words: Vec<&str> = line.split(' ').collect();
        Some(match words[..] {
            ["up", ..] => Self::Up,
            ["env", ..] | ["rollback", "--env"] => Self::Variables,
            ["restart", "--rolling", ..] => Self::RollingRestart,
            ["rollback"] => Self::Rollback { group: None, to: None },
            ["rollback", "--to", to] => Self::Rollback { group: None, to: Some(to.parse().ok()?) },
            ["rollback", group] => Self::Rollback { group: Some(group), to: None },
            _ => return None,
        })
    }
}

/// The number that follows `label` in `text`, and the rest of that line.
fn number_after<'a>(text: &'a str, label: &str) -> Option<(u64, &'a str)> {
    let rest = text.split_once(label)?.1.lines().next()?;
    let digits = rest.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(rest.len());
    Some((rest[..digits].parse().ok()?, &rest[digits..]))
}

fn is_part_of(node: &Node, groups: &Groups) -> bool {
    groups.get(node.group()).is_none_or(|content| *content == node.content())
}

impl Oracle {
    /// Checks that each of `nodes` has the content that release `number` has for its group.
    pub(super) fn compare(&self, number: u64, nodes: &[Node]) -> Check {
        let Some(release) = self.releases.get(&number) else { return Check::Holds };
        let Some(other) = nodes.iter().find(|node| !is_part_of(node, &release.groups)) else {
            return Check::Holds;
        };
        Check::Fails(format!(
            "release {number} has {:?} for {}, but {:?} runs",
            release.groups.get(other.group()),
            other.slot,
            other.content()
        ))
    }

    /// The deploy whose code a rollback must restore.
    fn target(&self, group: Option<&str>, to: Option<u64>) -> Option<u64> {
        if to.is_some() {
            return to;
        }

        let current = self.releases.get(&self.current?)?;
        let mut number = current.previous?;
        let Some(group) = group else { return Some(number) };
        loop {
            let release = self.releases.get(&number)?;
            if release.groups.get(group)? != current.groups.get(group)? {
                return Some(number);
            }
            number = release.previous?;
        }
    }
}

impl Site {
    /// Runs a command that has a plan, confirms it, and checks what it says about releases.
    pub(super) fn change(&mut self, line: &str) -> Result<Ended> {
        let confirmed = format!("{line} --yes {}", self.timeout());
        let Some(request) = Request::of(line) else { return self.command(&confirmed) };

        let before: History = self.client.query("history")?;
        if before.newest() != self.oracle.newest || before.is_open() {
            self.oracle.current = None;
        }

        let ended = self.command(&confirmed)?;
        let after: History = self.client.query("history")?;
        self.oracle.newest = after.newest();

        // A host that is cut off keeps its old nodes, and code that crashes late changes what runs.
        let is_unsteady = self.machines.is_partitioned
            || self.project.ever_had(Fault::LateWeb)
            || self.project.ever_had(Fault::LateWorker);
        if is_unsteady {
            self.oracle.current = None;
        } else if ended.exit() != Exit::Done {
            self.check_failure(&ended, &after)?;
        } else if let Request::Rollback { group, to } = request {
            self.check_rollback(&ended, &after, group, to)?;
        } else {
            self.check_success(&request, &ended, [&before, &after])?;
        }
        Ok(ended)
    }

    /// Waits until the nodes of `group`, or all, are those of release `number`.
    fn expect_running(&self, promise: Promise, number: u64, group: Option<&str>) -> Result<()> {
        promise.within(self.patience, || {
            let mut nodes = processes::nodes()?;
            nodes.retain(|node| group.is_none_or(|group| node.group() == group));
            Ok(self.oracle.compare(number, &nodes))
        })
    }

    fn check_success(
        &mut self,
        request: &Request<'_>,
        ended: &Ended,
        [before, after]: [&History; 2],
    ) -> Result<()> {
        let text = ended.text();
        if let Some((number, _)) = number_after(&text, "walk: still at release ") {
            self.expect_running(Promise::NamesWhatRuns, number, None)?;
        }
        let Some((number, _)) = number_after(&text, "walk: deployed release ") else {
            if after.newest() != before.newest() {
                self.oracle.current = None;
            }
            return Ok(());
        };
        Promise::NamesWhatRuns
            .require(number > before.newest(), format!("release {number} is not new; {ended}"))?;
        expect_result(after, number, &["deployed"])?;

        let current = self.oracle.current.and_then(|number| self.oracle.releases.get(&number));
        if *request == Request::Up {
            let groups = self.project.contents();

            // A rollback of a deploy that has changed only jobs or routes replaces no node.
            let has_new_code = current.is_some_and(|current| {
                let mut old = current.groups.iter();
                old.any(|(name, old)| groups.get(name).is_some_and(|new| new != old))
            });
            let is_alone = after.newest() == before.newest() + 1;
            let previous = if has_new_code && is_alone { self.oracle.current } else { None };

            let release = Release { groups, previous };
            self.oracle.releases.insert(number, release);
            self.oracle.current = is_alone.then_some(number);
        } else if let Some(same) = current.cloned() {
            self.oracle.releases.insert(number, same);
        }
        if *request == Request::Variables {
            self.oracle.variable_changes.push(number);
        }
        self.expect_running(Promise::NamesWhatRuns, number, None)
    }

    fn check_rollback(
        &mut self,
        ended: &Ended,
        history: &History,
        group: Option<&str>,
        to: Option<u64>,
    ) -> Result<()> {
        let target = self.oracle.target(group, to);
        let undone = self.oracle.current.take();
        if let Some(target) = target {
            self.expect_running(Promise::RollsBackExactly, target, group)?;
        }

        let text = ended.text();
        if let Some((number, _)) = number_after(&text, "walk: rolled back to release ") {
            self.expect_running(Promise::NamesWhatRuns, number, None)?;
        } else if let Some(group) = group
            && let Some((number, _)) = number_after(&text, &format!(" {group} to release "))
        {
            self.expect_running(Promise::NamesWhatRuns, number, Some(group))?;
        }

        // With no code to restore, `--to` can only mean the variables of that release.
        if to.is_some() && text.contains("without the later changes of `env`") {
            self.oracle.variable_changes.clear();
        }
        for number in &self.oracle.variable_changes {
            expect_result(history, *number, &["deployed"])?;
        }

        let Some((number, release)) =
            target.and_then(|number| self.oracle.releases.get_key_value(&number))
        else {
            return Ok(());
        };
        if group.is_some() {
            return Ok(());
        }
        if let Some(undone) = undone.filter(|_| to.is_none()) {
            expect_result(history, undone, &["rolled-back"])?;
        }

        let nodes = processes::nodes()?;
        let mut running: Vec<&str> = nodes.iter().map(Node::group).collect();
        running.dedup();
        let has_its_groups = release.groups.keys().eq(&running);
        Promise::RollsBackExactly.require(
            has_its_groups || undone.is_none() || self.has_live_edits,
            format!("release {number} has {:?}, but {running:?} run", release.groups.keys()),
        )?;
        self.oracle.current = (has_its_groups && to.is_none()).then_some(*number);
        Ok(())
    }

    fn check_failure(&mut self, ended: &Ended, history: &History) -> Result<()> {
        let text = ended.text();
        let nodes = processes::nodes()?;

        if let Some((number, rest)) = number_after(&text, "walk: release ")
            && rest.starts_with(" failed")
        {
            expect_result(history, number, &["failed", "held"])?;
        }

        for line in text.lines() {
            let Some((number, slots)) = number_after(line, "serving: release ") else { continue };
            for slot in slots.split([' ', ',']) {
                // A slot may have a new node beside the one that serves.
                let mut by_slot = nodes.chunk_by(|one, other| one.slot == other.slot);
                if let Some(alone @ [_]) = by_slot.find(|copies| copies[0].slot == slot)
                    && let Check::Fails(why) = self.oracle.compare(number, alone)
                {
                    return Err(Promise::NamesWhatRuns.broken(format!("`{line}`: {why}")));
                }
            }
        }

        // Without `atomic`, the groups that have succeeded keep the code of the release that failed.
        let is_undone = self.oracle.current.is_some_and(|current| {
            !history.is_open()
                && matches!(ended.exit(), Exit::NeedsOperator | Exit::Refused)
                && matches!(self.oracle.compare(current, &nodes), Check::Holds)
                && nodes
                    .iter()
                    .all(|node| self.oracle.releases[&current].groups.contains_key(node.group()))
        });
        if !is_undone {
            self.oracle.current = None;
            return Ok(());
        }

        if let Some((number, rest)) = number_after(&text, " failed, ")
            && rest.starts_with(" is serving")
        {
            self.expect_running(Promise::NamesWhatRuns, number, None)?;
        }

        Ok(())
    }
}

fn expect_result(history: &History, number: u64, allowed: &[&str]) -> Result<()> {
    let Some(result) = history.result_of(number) else { return Ok(()) };
    Promise::ResultsAreTrue.require(
        allowed.contains(&result),
        format!("`history` calls release {number} {result}, not {}", allowed.join(" or ")),
    )
}

#[cfg(test)]
mod tests {
    use super::{Content, Oracle, Release, number_after};

    #[test]
    fn a_number_is_read_with_the_rest_of_its_line() {
        let text = "converged\nserving: release 12 on web-0\nnext: levelhead logs web";
        assert_eq!(number_after(text, "serving: release "), Some((12, " on web-0")));
        assert_eq!(number_after(text, "next: "), None);
    }

    #[test]
    fn a_group_goes_back_past_the_deploys_that_left_it_alone() {
        let mut oracle = Oracle { current: Some(3), ..Oracle::default() };
        for (number, web, worker) in [(1, 0, 0), (2, 1, 0), (3, 1, 1)] {
            let content = |edit| Content { version: Some(1), edit };
            let groups = [("web".to_owned(), content(web)), ("worker".to_owned(), content(worker))];
            let previous = Some(number - 1).filter(|previous| *previous > 0);
            oracle.releases.insert(number, Release { groups: groups.into(), previous });
        }

        assert_eq!(oracle.target(None, None), Some(2));
        assert_eq!(oracle.target(Some("worker"), None), Some(2));
        assert_eq!(oracle.target(Some("web"), None), Some(1));
    }
}
