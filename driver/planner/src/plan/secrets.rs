//! Checks that the secrets of a plan are readable before it is confirmed, and registers those that
//! existing nodes received.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use checkpoint::model::recovered::Recovered;
use driver_protocol::{Edit, Refusal, RefusalCode, RefusalKind, refusal::refuse};
use executor_secret::{Missing, Secrets, credential, written};
use reconciler_core::{
    desired::{BootSpec, ClusterShape, GroupKind, SecretRef},
    effect::{ActionKind, CommandKind},
    id::{GroupId, LogicalNodeId, RevisionDigest},
    observed::{ClusterState, NodeRecord},
    plan::{ChangeKind, LifecyclePlan, PlanStep},
    tree::CollectTree as _,
};

use super::{deploy::replaces_outdated, unchecked::Unchecked};
use crate::state::StateRef;

const HINT: &str = "make the referenced file, variable or command available to the driver, then plan \
    again; `up` passes on the variables of its environment";

/// Registers every secret that a node may have received. Call it before reading any node's output,
/// so that the output can be redacted.
pub fn expect(recovered: &Recovered, secrets: &Secrets) {
    if let Some(row) = &recovered.shape {
        secrets.set_public_names(&row.shape);
        secrets.follow(&row.shape);
        recall_starts(recovered, &row.shape, secrets);
        secrets.hide(written::in_shape(&row.shape));
    }
    let shape = recovered.shape.iter().flat_map(|row| row.shape.groups());
    let wanted = shape.map(|group| (&group.group, &group.spec));
    let records = recovered.records.iter().flat_map(NodeRecord::attempts);
    let implemented = records.map(|record| (&record.slot.group, &record.spec));
    let mut seen = BTreeSet::new();
    for (group, spec) in wanted.chain(implemented) {
        let boot = &spec.boot;
        if !seen.insert((group, &boot.secret_env, &boot.env, &boot.command, &spec.shape.labels)) {
            continue;
        }
        secrets.hide(written::in_spec(spec));
        let boot = &spec.all_secrets();
        if credential::any_in(boot) {
            secrets.were_given(group, boot);
        }
    }

    let attempts = recovered.records.iter().flat_map(NodeRecord::attempts);
    for node in attempts.filter(|node| node.stage.has_workload()) {
        secrets.assume_start(&node.slot, node.revision, &node.spec.all_secrets());
    }
}

/// Lets the old nodes of services keep their secrets through a failed deploy, as under the last driver.
fn recall_starts(recovered: &Recovered, live: &ClusterShape, secrets: &Secrets) {
    let attempts = recovered.records.iter().flat_map(NodeRecord::attempts);
    let running = attempts.map(|node| (&node.slot.group, node.revision));
    let updates = recovered.rollouts.iter();
    let prior =
        updates.filter_map(|(group, update)| Some((group, update.prior.as_ref()?.revision)));
    let declared = live.groups().map(|group| (&group.group, group.revision));

    let revisions: BTreeSet<_> = running.chain(prior).chain(declared).collect_tree();
    for (group, revision) in revisions {
        if live.group(group).is_some_and(|group| group.policy.kind == GroupKind::Service) {
            secrets.recall_start(group, revision);
        }
    }
}

/// The nodes of services whose secrets a deploy compares with their present values.
pub struct RunningSecrets {
    secrets: Secrets,
    nodes: Vec<(LogicalNodeId, RevisionDigest)>,
}

impl RunningSecrets {
    /// `None` unless `edit` is a deploy, and a service has nodes with secrets.
    pub fn of(edit: &Edit, state: StateRef<'_>) -> Option<Self> {
        if !matches!(edit, Edit::File { shape, .. } if replaces_outdated(shape.origin())) {
            return None;
        }

        let records = state.cluster.groups().flat_map(|(_, group)| group.records());
        let nodes = records.filter(|node| {
            node.policy.kind == GroupKind::Service && !node.spec.all_secrets().secret_env.is_empty()
        });
        let nodes: Vec<_> = nodes.map(|node| (node.slot.clone(), node.revision)).collect();
        (!nodes.is_empty()).then(|| Self { secrets: state.providers.secrets().clone(), nodes })
    }

    /// Notes in `edit` which secrets have changed. Reads files and runs commands, so do not call it
    /// on the event loop.
    pub fn note_changed(self, edit: &mut Edit) {
        let Edit::File { shape, .. } = edit else { return };
        let mut origin = shape.origin().clone();
        origin.options.changed_secrets = self.secrets.changed_since_start(self.nodes);
        **shape = shape.with_origin(origin);
    }
}

/// The secrets of one revision of a group, and the slots that need them.
#[derive(Debug)]
struct Need {
    group: GroupId,
    boot: BootSpec,
    slots: BTreeSet<LogicalNodeId>,
}

/// The secrets that a plan needs. Collecting them does no I/O, but checking them may block.
#[derive(Debug, Default)]
pub struct SecretNeeds(Vec<Need>);

impl SecretNeeds {
    /// Collects the secrets for the steps of `plan` that create or start a node.
    pub fn of(plan: &LifecyclePlan, cluster: &ClusterState, target: &ClusterShape) -> Self {
        let mut all: BTreeMap<_, Need> = BTreeMap::new();
        for step in plan.steps.iter().filter(|step| starts_node(step)) {
            let Some(boot) = boot(step, cluster, target).filter(|b| !b.secret_env.is_empty())
            else {
                continue;
            };
            let group = &step.slot.group;
            let need = all.entry((group, step.revision)).or_insert_with(|| Need {
                group: group.clone(),
                boot: boot.into_owned(),
                slots: BTreeSet::new(),
            });
            need.slots.insert(step.slot.clone());
        }
        Self(all.into_values().collect())
    }

    pub(super) fn leave_out(&mut self, references: &BTreeSet<SecretRef>) {
        for need in &mut self.0 {
            need.boot.secret_env.retain(|_, reference| !references.contains(reference));
        }
    }

    /// Keeps only the references that `live` has too, and returns the others.
    pub(super) fn narrow_to(&mut self, live: &ClusterShape) -> Vec<Unchecked> {
        let mut known = BTreeSet::new();
        for group in live.groups() {
            known.extend(group.spec.all_secrets().secret_env.values().cloned());
        }
        let mut unchecked = Vec::new();
        for need in &mut self.0 {
            // The command and the variables go too. A check remembers the credentials in them, and
            // enough made-up ones would push the real secrets out of the list for redaction.
            for (variable, reference) in std::mem::take(&mut need.boot).secret_env {
                if known.contains(&reference) {
                    need.boot.secret_env.insert(variable, reference);
                } else {
                    unchecked.push(Unchecked::Secret { group: need.group.clone(), variable });
                }
            }
        }
        unchecked
    }

    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Fails with a line for each secret that cannot be read. Reads files and runs commands, so
    /// do not call it on the event loop.
    pub fn check(&self, secrets: &Secrets) -> Result<(), Refusal> {
        let mut lines = Vec::new();
        let missing = secrets.verify(self.0.iter().map(|need| &need.boot));
        for (Need { group, slots, .. }, missing) in self.0.iter().zip(missing) {
            lines.extend(missing.iter().map(|one| line(group, slots, one)));
        }
        let message = match lines.len() {
            0 => return Ok(()),
            1 => "a secret is unavailable".to_owned(),
            n => format!("{n} secrets are unavailable"),
        };
        let hint = Some(HINT.to_owned());
        Err(Refusal {
            moved: lines,
            hint,
            ..refuse(RefusalKind::Forbidden, message).with_code(RefusalCode::SecretUnavailable)
        })
    }
}

/// Refuses a plan that would stop working nodes for new ones which cannot start.
pub(super) fn check_env_values(plan: &LifecyclePlan, target: &ClusterShape) -> Result<(), Refusal> {
    let replaced = plan.changes.iter().filter(|change| change.kind == ChangeKind::Replace);
    let groups: BTreeSet<&GroupId> = replaced.map(|change| &change.slot.group).collect_tree();
    for group in groups.into_iter().filter_map(|name| target.group(name)) {
        if group.spec.lacks_env_value() {
            let message = format!("group {} cannot start: {}", group.group, Missing::ENV_VALUE);
            return Err(
                refuse(RefusalKind::Forbidden, message).with_code(RefusalCode::SecretUnavailable)
            );
        }
    }
    Ok(())
}

/// True for a step that creates or starts a node. Stopping one needs no secrets.
fn starts_node(step: &PlanStep) -> bool {
    matches!(
        step.action,
        ActionKind::Command(CommandKind::CreateLease | CommandKind::StartBootstrap)
    )
}

/// The boot settings for a step: the declared ones, or the record's if an old revision restarts.
fn boot<'a>(
    step: &PlanStep,
    cluster: &'a ClusterState,
    target: &'a ClusterShape,
) -> Option<Cow<'a, BootSpec>> {
    let declared = target.group(&step.slot.group).filter(|group| group.revision == step.revision);
    let spec = declared.map(|group| &group.spec).or_else(|| {
        let record = cluster.record(&step.slot)?;
        (record.revision == step.revision).then_some(&record.spec)
    });
    spec.map(|spec| spec.all_secrets())
}

fn line(group: &GroupId, slots: &BTreeSet<LogicalNodeId>, missing: &Missing) -> String {
    /// The number of slots that are listed by name.
    const NAMED: usize = 8;
    let named: Vec<_> = slots.iter().take(NAMED).map(ToString::to_string).collect();
    let rest = match slots.len().saturating_sub(NAMED) {
        0 => String::new(),
        n => format!(" and {n} more"),
    };
    format!("group {group}, {}{rest}: {missing}", named.join(", "))
}
