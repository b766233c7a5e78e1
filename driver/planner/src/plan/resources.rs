//! Plans the volumes, networks and services of a change, and words the result.

use std::collections::BTreeSet;

use driver_protocol::{
    Change, Edit, Refusal, RefusalKind, ResourceChangeView,
    plan::{bindings::DeletionBinding, config_change::ConfigChange},
    refusal::refuse,
    requester::Frontend,
};
use reconciler_core::{
    desired::{ClusterShape, ResourceSpec},
    expulsion::removed_host,
    id::ResourceId,
    observed::ClusterState,
    plan::{
        DeleteVolumes, Deletions, ResourceChange, ResourceChangeKind, ResourceRefusal,
        project_resources,
    },
    release::Pending,
    resource::{ResourceAction, ResourceFact, ResourceRecord, ResourceState},
    time::Timestamp,
    tree::CollectTree as _,
};

use crate::moves::volumes::replaced_copies;

/// The part of a plan that concerns resources.
#[derive(Clone, Debug)]
pub struct ResourcePlan {
    changes: Vec<ResourceChange>,
    views: Vec<ResourceChangeView>,
}

impl ResourcePlan {
    /// Plans the resources of `change`. Only a request from a person deletes volumes.
    pub(crate) fn new(
        cluster: &ClusterState,
        base: &ClusterShape,
        target: &ClusterShape,
        change: &Change,
        face: Frontend,
        now: Timestamp,
    ) -> Result<Self, Refusal> {
        let mut deletions = Deletions::default();
        deletions.withdraws = !change.edit.keeps_workloads()
            && !matches!(change.edit, Edit::Pause { .. } | Edit::Resume { .. });
        if matches!(face, Frontend::Cli | Frontend::Console) && change.ends_dev.is_none() {
            deletions.requested = change.delete_volumes.clone();
            deletions.reclaims = matches!(change.edit, Edit::File { .. } | Edit::Down);
        }
        if matches!(change.edit, Edit::MoveVolume(_)) && deletions.requested == DeleteVolumes::None
        {
            deletions.requested = DeleteVolumes::Named(replaced_copies(cluster, target));
        }
        let changes = project_resources(cluster, (base, target), &deletions, now)
            .map_err(|error| refusal(&error, cluster, target))?;
        let view = |change| view(change, cluster, target, &deletions.requested);
        Ok(Self { views: changes.iter().map(view).collect(), changes })
    }

    pub(crate) fn views(&self) -> &[ResourceChangeView] {
        &self.views
    }

    /// True if no resource is changed.
    pub(crate) fn is_empty(&self) -> bool {
        self.changes.iter().all(|change| change.kind == ResourceChangeKind::Held)
    }

    /// The facts to fold when the plan is confirmed.
    pub fn facts(&self) -> impl Iterator<Item = (&ResourceId, &ResourceFact)> {
        self.changes.iter().filter_map(|change| Some((&change.id, change.on_confirm.as_ref()?)))
    }

    /// Those of them that apply at once. `pending` gets the deletions of the volumes that it removes.
    pub fn facts_beside(
        &self,
        mut pending: Option<&mut Pending>,
    ) -> Vec<(ResourceId, ResourceFact)> {
        let mut facts = Vec::new();
        for (id, fact) in self.facts() {
            if let ResourceFact::Deletion(Some(action)) = fact
                && let Some(pending) = &mut pending
                && pending.removed_resources.contains(id)
            {
                pending.deletions.insert(id.clone(), *action);
            } else {
                facts.push((id.clone(), fact.clone()));
            }
        }
        facts
    }

    /// The volumes whose deletion the plan confirms.
    pub(crate) fn deleted(&self) -> Vec<ResourceId> {
        let deleted = self.facts().filter(|(_, fact)| **fact != ResourceFact::Deletion(None));
        deleted.map(|(id, _)| id.clone()).collect()
    }

    /// The deletions, which the plan's hash covers.
    pub(crate) fn bindings(&self, cluster: &ClusterState) -> Vec<DeletionBinding> {
        let binding = |(volume, fact): (&ResourceId, &ResourceFact)| {
            let ResourceFact::Deletion(action) = *fact else { return None };
            let provider = cluster.resource(volume)?.spec.provider()?.clone();
            Some(DeletionBinding { provider, volume: volume.clone(), action })
        };
        self.facts().filter_map(binding).collect()
    }
}

fn view(
    change: &ResourceChange,
    cluster: &ClusterState,
    target: &ClusterShape,
    requested: &DeleteVolumes,
) -> ResourceChangeView {
    let record = cluster.resource(&change.id).map(AsRef::as_ref);
    let declared = target.resources().get(&change.id).map(AsRef::as_ref);
    let replaces = change.kind == ResourceChangeKind::Replace;
    let config_changes = match record.zip(declared) {
        Some((record, declared)) if replaces || change.kind == ResourceChangeKind::Update => {
            changed_keys(&record.spec, declared, replaces)
        }
        Some(_) | None => Vec::new(),
    };
    let unwanted = if declared.is_some() { "the run goes down" } else { "no longer declared" };
    let is_external = |spec: &ResourceSpec| spec.keys().contains_key("external");
    let why = match (change.kind, record) {
        (ResourceChangeKind::Update, _) if let Some(open) = target.move_of(&change.id) => {
            moved(&change.id, &open.to, open.is_restored, target)
        }
        (ResourceChangeKind::Delete, Some(record)) => {
            let cause = match requested {
                _ if replaced_copies(cluster, target).contains(&change.id.name) => {
                    "the move replaces this old copy".to_owned()
                }
                _ if change.on_confirm.is_none() => "confirmed earlier".to_owned(),
                DeleteVolumes::None => format!("{unwanted}, and its `reclaim` setting applies"),
                DeleteVolumes::Named(_) | DeleteVolumes::Undeclared | DeleteVolumes::All | _ => {
                    "requested".to_owned()
                }
            };
            format!("{cause}; {}", deletion(change, record, target))
        }
        (ResourceChangeKind::Keep, _) if change.on_confirm.is_some() => {
            "its deletion is withdrawn".to_owned()
        }
        (ResourceChangeKind::Keep, _) => format!("{unwanted}; its data stays"),
        (ResourceChangeKind::Held, _) => "its data is lost".to_owned(),
        (ResourceChangeKind::Remove, Some(record)) if is_external(&record.spec) => {
            format!("{unwanted}; external, so only its record is removed")
        }
        (ResourceChangeKind::Remove, _) => unwanted.to_owned(),
        (ResourceChangeKind::Create, _) if declared.is_some_and(is_external) => {
            "external; it must exist already".to_owned()
        }
        (ResourceChangeKind::Create, Some(record)) if record.state == ResourceState::Lost => {
            let why = match record.spec.as_service() {
                Some(service) if target.is_on_cluster(&service.group) => {
                    "it was edited or removed, in the cluster or on the driver's machine"
                }
                Some(_) => "its proxy does not run on the driver's machine",
                None => "no longer exists",
            };
            why.to_owned()
        }
        (ResourceChangeKind::Create, _) if matches!(declared, Some(ResourceSpec::Volume(volume)) if volume.adopt) => {
            "takes over Compose's volume with its data, if there is one".to_owned()
        }
        (ResourceChangeKind::Create, _) => "does not exist yet".to_owned(),
        _ if config_changes.is_empty() => "not ready yet".to_owned(),
        _ => "configuration changed".to_owned(),
    };
    ResourceChangeView {
        id: change.id.clone(),
        action: change.kind,
        why,
        config_changes,
        non_exhaustive: (),
    }
}

/// Says how a volume gets to the host `to`.
fn moved(id: &ResourceId, to: &str, is_restored: bool, target: &ClusterShape) -> String {
    let how = if is_restored {
        format!("its backup on host {to} takes its place")
    } else {
        format!(
            "its nodes are down while it is copied to host {to}; the old copy stays until it is pruned"
        )
    };
    let backup = target.run_settings().backups.get(&id.name);
    if backup.is_some_and(|backup| backup.host.as_deref() == Some(to)) {
        return format!("{how}; its backups go to that host too, so give them another `host`");
    }
    how
}

/// Says what happens to the data of a volume that is deleted.
fn deletion(change: &ResourceChange, record: &ResourceRecord, target: &ClusterShape) -> String {
    let action = if let Some(ResourceFact::Deletion(action)) = change.on_confirm {
        action
    } else {
        record.deletion
    };
    let place = record.location().map(|place| format!(" in {place}")).unwrap_or_default();
    if record.state == ResourceState::Lost {
        "its data is lost already".to_owned()
    } else if let Some(host) = removed_host(record, target) {
        format!("its data{place} is not deleted: it stays on {host}, which has left the file")
    } else if action == Some(ResourceAction::BackUpAndRemove) {
        format!("its data{place} is saved as a snapshot first")
    } else {
        format!("its data{place} is deleted with no backup")
    }
}

fn changed_keys(old: &ResourceSpec, new: &ResourceSpec, replaces: bool) -> Vec<ConfigChange> {
    let [old, new] = [old, new].map(|spec| {
        let mut keys = spec.keys();
        if let ResourceSpec::Service(service) = spec {
            keys.insert("drain", format!("\"{}\"", service.drain));
            keys.extend(service.idle_timeout.map(|limit| ("idle_timeout", format!("\"{limit}\""))));
        }
        keys
    });
    let keys: BTreeSet<&str> = old.keys().chain(new.keys()).copied().collect_tree();
    let changed = keys.into_iter().filter(|key| old.get(key) != new.get(key));
    let values = |key| [&old, &new].map(|of| of.get(key).cloned().unwrap_or_default());
    changed.map(|key| ConfigChange::new(None, key, values(key), replaces)).collect()
}

fn refusal(error: &ResourceRefusal, cluster: &ClusterState, target: &ClusterShape) -> Refusal {
    let keys = |id: &ResourceId| {
        let specs = cluster.resource(id).zip(target.resources().get(id));
        let changes = specs.map(|(record, new)| changed_keys(&record.spec, new, false));
        changes.unwrap_or_default().iter().map(|key| format!("{id}: {}", key.line())).collect()
    };
    let (kind, moved, hint) = match error {
        ResourceRefusal::InUse(id, slot) => {
            let users = cluster.groups().filter(|(name, group)| {
                **name == slot.group || group.records().any(|it| it.spec.resources().contains(id))
            });
            let counts: Vec<_> = users.map(|(name, _)| format!("{name}=0")).collect();
            let hint =
                format!("first remove its nodes with `levelhead scale {}`", counts.join(" "));
            (RefusalKind::Forbidden, Vec::new(), hint)
        }
        ResourceRefusal::WouldMove(id) => {
            let name = &id.name;
            let old = cluster.resource(id).and_then(|record| record.spec.as_volume());
            let hosts = old.zip(target.volume(name)).and_then(|(old, new)| {
                let hosts = old.site.as_ref().zip(new.site.as_ref());
                hosts.filter(|(from, to)| old.provider == new.provider && from != to)
            });
            let hint = match hosts {
                Some((from, to)) => format!(
                    "its data is on host {from}; run `levelhead volume move {name} {to}` first, or keep `host = \"{from}\"`"
                ),
                None => format!(
                    "to keep the data, undo that edit and follow \"To another provider\" in \
                     docs/concepts/volumes.md; to discard it, run `levelhead down` and then \
                     `levelhead volume delete {name}`"
                ),
            };
            (RefusalKind::Forbidden, keys(id), hint)
        }
        ResourceRefusal::CannotReplace(id, _) => {
            let hint = "give the changed one another name, so that the nodes move to it; or run \
                        `levelhead down` first";
            (RefusalKind::Forbidden, keys(id), hint.to_owned())
        }
        ResourceRefusal::External(_) => {
            (RefusalKind::Invalid, Vec::new(), "delete it with the tool that created it".to_owned())
        }
        ResourceRefusal::Unknown(_) | _ => {
            (RefusalKind::Invalid, Vec::new(), "`levelhead status` lists the volumes".to_owned())
        }
    };
    Refusal { moved, hint: Some(hint), ..refuse(kind, error.to_string()) }
}
