//! The groups and nodes to which `status`, `top` and `events` are limited.

use clap::Args;
use driver_protocol::RunView;
use reconciler_core::id::{GroupId, LogicalNodeId};

use crate::output::exit::{Exit, Failure};

/// Names of groups and nodes. With none, everything is selected.
#[derive(Debug, Args)]
pub struct Selection {
    /// Show only these groups or nodes. A word with `/` or `.`, or the name of an existing file, is
    /// the cluster file.
    #[arg(id = "names_or_file", value_name = "GROUP|NODE|FILE")]
    names: Vec<String>,
}

impl Selection {
    pub const fn is_all(&self) -> bool {
        self.names.is_empty()
    }

    /// True if `subject` is a selected node, a selected group or one of its nodes.
    pub fn has(&self, subject: &str) -> bool {
        self.is_all() || self.names.iter().any(|name| covers(name, subject))
    }

    /// True if `group` or one of its nodes is selected.
    pub fn touches(&self, group: &GroupId) -> bool {
        self.is_all() || self.names.iter().any(|name| covers(group.as_str(), name))
    }

    /// The names that cover none of `subjects`.
    #[must_use]
    pub fn without(&self, subjects: &[&str]) -> Self {
        let is_unused = |name: &&String| !subjects.iter().any(|subject| covers(name, subject));
        Self { names: self.names.iter().filter(is_unused).cloned().collect() }
    }

    /// Fails on a name that is neither in `view` nor among the `declared` groups.
    pub fn check<'a>(
        &self,
        view: &'a RunView,
        declared: impl Iterator<Item = &'a GroupId>,
    ) -> Result<(), Failure> {
        let live = view.groups.iter().map(|it| &it.group);
        self.check_among(live.chain(declared), |slot| view.nodes.iter().any(|it| it.slot == *slot))
    }

    /// Fails on a name that is neither one of `groups` nor a node.
    pub fn check_among<'a>(
        &self,
        groups: impl Iterator<Item = &'a GroupId>,
        is_node: impl Fn(&LogicalNodeId) -> bool,
    ) -> Result<(), Failure> {
        let mut groups: Vec<&str> = groups.map(GroupId::as_str).collect();
        groups.sort_unstable();
        groups.dedup();
        let is_known = |name: &String| {
            groups.contains(&name.as_str()) || name.parse().is_ok_and(|slot| is_node(&slot))
        };
        let Some(name) = self.names.iter().find(|name| !is_known(name)) else { return Ok(()) };
        let text = format!("there is no group, node or file `{name}`");
        let details = (!groups.is_empty()).then(|| format!("groups: {}", groups.join(", ")));
        let failure = Failure::new(Exit::Invalid, text).hint("levelhead status");
        Err(Failure { details: details.into_iter().collect(), ..failure })
    }

    /// Removes the other groups and nodes from `view`. Its state and totals stay those of the run.
    pub fn narrow(&self, view: &mut RunView) {
        if self.is_all() {
            return;
        }
        let all: Vec<GroupId> = view.groups.iter().map(|it| it.group.clone()).collect();
        // A problem of the run or of a provider may concern any node.
        let concerns = |subject: &str| {
            let group = subject.strip_prefix("group/").unwrap_or(subject);
            match all.iter().find(|it| it.as_str() == group) {
                Some(group) => self.touches(group),
                None => self.has(subject) || subject.parse::<LogicalNodeId>().is_err(),
            }
        };
        view.groups.retain(|it| self.touches(&it.group));
        view.nodes.retain(|it| self.has(&it.slot.to_string()));
        view.orphans.retain(|it| self.has(&it.slot.to_string()));
        view.events.retain(|it| self.has(&it.subject));
        view.holds.retain(|it| concerns(&it.subject));
        view.outstanding.retain(|it| concerns(&it.subject));
        view.drift.retain(|it| concerns(&it.subject));
        if let Some(file) = &mut view.file {
            file.differs.retain(|it| self.touches(&it.0));
            file.off_differs.retain(|it| self.touches(&it.0));
            file.revised.retain(|it| self.touches(&it.0));
        }
    }
}

/// True if `subject` is `name`, or a node of the group `name`.
fn covers(name: &str, subject: &str) -> bool {
    if let Some(group) = subject.strip_prefix("group/") {
        return group == name;
    }
    let index = subject.strip_prefix(name).and_then(|rest| rest.strip_prefix('-'));
    subject == name || index.is_some_and(|index| index.parse::<u32>().is_ok())
}
