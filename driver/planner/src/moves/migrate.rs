//! The target shape of `levelhead migrate`, and the wording of its refusals.

use std::collections::BTreeMap;

use driver_protocol::{Refusal, RefusalKind, refusal::refuse};
use executor_plugin::Capabilities;
use reconciler_core::{
    desired::{ClusterShape, GroupKind, JoinMode, Placement, ProbeCheck, RunNodeGroupSpec},
    id::{GroupId, ProviderName},
    reconcile::{MigrationObstacle, check_migration},
};

use crate::state::StateRef;

impl StateRef<'_> {
    /// The next generation, in which the group `name` runs on the provider `to`.
    pub(crate) fn migrated(
        &self,
        name: &GroupId,
        to: &ProviderName,
    ) -> Result<ClusterShape, Refusal> {
        self.all_known([name])?;
        let providers = self.providers.capabilities();
        let Some(can) = providers.get(to) else {
            let known: Vec<_> = providers.keys().map(ProviderName::as_str).collect();
            let hint = format!(
                "declare it as [provider.{to}], and run `levelhead up`; the providers are: {}",
                known.join(", ")
            );
            let message = format!("there is no provider `{to}`");
            return Err(Refusal { hint: Some(hint), ..refuse(RefusalKind::Invalid, message) });
        };
        // Repeating the command continues a migration that was interrupted.
        let is_there = |group: &RunNodeGroupSpec| {
            let listed = self.shape.placement().providers_of(name, &group.spec).len();
            group.spec.provider == *to && listed < 2
        };
        let Some(group) = self.shape.group(name).filter(|group| !is_there(group)) else {
            return Ok(ClusterShape::clone(self.shape));
        };
        let cannot = |kind, why: String, hint| {
            let message = format!("cannot migrate group `{name}` to `{to}`: {why}");
            Refusal { hint: Some(hint), ..refuse(kind, message) }
        };
        let defaults = self.shape.origin().defaults.get(name).and_then(|all| all.get(to));
        let target = self.shape.migrated(name, to, defaults);
        let shares = self.providers.fit().may_share_host(&group.spec.provider, to);
        check_migration(
            (self.cluster, self.shape),
            group,
            (to, &target),
            self.keeps_data(group),
            shares,
        )
        .map_err(|it| cannot(RefusalKind::Forbidden, it.to_string(), way_out(&it, name, to)))?;
        if let Some(need) =
            unsupported(group, can).or_else(|| Some(defaults?.problem.as_ref()?.as_str()))
        {
            let hint = format!("to change the group too, set `provider = \"{to}\"` in the file");
            return Err(cannot(RefusalKind::Invalid, need.to_owned(), hint));
        }
        // After an earlier migration, the group's list applies again once it has the provider.
        let listed = target.placement().groups.get(name).map(|rules| rules.providers.as_slice());
        if let Some([first, later @ ..]) = listed
            && later.contains(to)
        {
            let why = format!("its `providers` list would apply again, and fill `{first}` first");
            let hint = format!("migrate it to `{first}`, or set `provider = \"{to}\"` in the file");
            return Err(cannot(RefusalKind::Forbidden, why, hint));
        }
        // A plan finds this only for a group with nodes. An empty one could get none afterwards.
        if !has_required_labels(target.placement(), name, to) {
            let why = "it has no location with the labels in `placement.require`".to_owned();
            let hint =
                format!("change `group.{name}.placement.require`, or choose another provider");
            return Err(cannot(RefusalKind::Forbidden, why, hint));
        }
        self.refuse_unsupported(&target)?;
        Ok(target)
    }

    /// True if the spec gives nodes slot data. For an image, only its leases can tell.
    fn keeps_data(&self, group: &RunNodeGroupSpec) -> bool {
        group.spec.boot.uses_data()
            || (group.spec.shape.image.is_none() && self.providers.fit().keeps_data(group))
    }
}

/// True if some location of `provider` has every label that `group` requires.
fn has_required_labels(placement: &Placement, group: &GroupId, provider: &ProviderName) -> bool {
    let Some(rules) = placement.groups.get(group) else { return true };
    placement.locations(provider).iter().any(|location| {
        rules.require.iter().all(|(key, values)| {
            placement.label(location, key).is_some_and(|found| values.iter().any(|it| it == found))
        })
    })
}

/// The first thing that `group` needs and a provider with the capabilities `can` lacks.
fn unsupported(group: &RunNodeGroupSpec, can: &Capabilities) -> Option<&'static str> {
    let (spec, policy) = (&group.spec, &group.policy);
    let by_agent = spec.join == JoinMode::Agent;
    let mut checks = policy.probes.declared().map(|(_, probe)| &probe.check);
    let runs_probes = checks.any(|check| matches!(check, ProbeCheck::Exec { .. })) && !by_agent;
    let sized =
        [spec.shape.cpu_millis, spec.shape.memory_mib, spec.shape.disk_gib, spec.shape.gpus];
    let needs = [
        (spec.shape.image.is_some() && !can.images, "that provider does not run images"),
        (sized.iter().any(Option::is_some) && !can.resources, "that provider does not size nodes"),
        (!policy.hooks.is_empty() && !can.hooks, "that provider does not run hooks"),
        (runs_probes && !can.probes, "that provider does not run command probes"),
        (by_agent && !can.agents, "that provider does not support agents"),
        (!spec.boot.secret_env.is_empty() && !can.secrets, "that provider does not take secrets"),
    ];
    needs.into_iter().find_map(|(lacks, text)| lacks.then_some(text))
}

fn way_out(obstacle: &MigrationObstacle, group: &GroupId, to: &ProviderName) -> String {
    let edit = format!("set `provider = \"{to}\"` in the file");
    match obstacle {
        MigrationObstacle::Volumes(volumes) => {
            let each = |words: &dyn Fn(&str) -> String| {
                volumes.iter().map(|it| words(it.as_str())).collect::<Vec<_>>().join(", ")
            };
            format!(
                "run `levelhead stop {group}` and {}; {edit}, with `power = \"off\"` and a new \
                 volume there in place of each old one; run `levelhead up` and {}; then remove \
                 `power` and run `levelhead up`",
                each(&|it| format!("`levelhead volume backup {it} {it}.tar`")),
                each(&|it| format!("`levelhead volume restore NEW {it}.tar`")),
            )
        }
        MigrationObstacle::SlotData => format!(
            "keep the data in a declared volume, and move that with `levelhead volume backup` and \
             `levelhead volume restore`; or {edit} to start with empty data"
        ),
        MigrationObstacle::Network(_) | MigrationObstacle::Exclusive(_) => {
            format!("{edit}, which replaces the nodes one at a time")
        }
        MigrationObstacle::Listed(_) => "edit the list, and run `levelhead up`".to_owned(),
        MigrationObstacle::Updating => {
            format!("run `levelhead up` to finish it, or `levelhead rollback {group}`")
        }
        MigrationObstacle::Orphans => "levelhead orphans list".to_owned(),
        MigrationObstacle::Unlisted(..) => "levelhead doctor".to_owned(),
        MigrationObstacle::Held | _ => format!("levelhead explain {group}"),
    }
}

/// Explains each migration that begins with `target`.
pub(crate) fn add_notes(
    notes: &mut BTreeMap<GroupId, Vec<String>>,
    base: &ClusterShape,
    target: &ClusterShape,
) {
    for (group, _) in target.open_migrations() {
        let (name, to) = (&group.group, &group.spec.provider);
        if base.group(name).is_none_or(|before| before.spec.provider == *to) {
            continue;
        }
        let notes = notes.entry(name.clone()).or_default();
        notes.push("Each old node is retired once its successor is verified.".to_owned());
        for left in base.group(name).into_iter().flat_map(|it| it.spec.network_attachments()) {
            notes.push(format!(
                "It leaves network `{}`, whose other members can then reach it only through a service.",
                left.name
            ));
        }
        if group.policy.kind == GroupKind::Job {
            notes.push("The job runs again, and a failure is not rolled back.".to_owned());
        }
        notes.push(format!(
            "The file is not edited: the group stays on `{to}` until you change its `provider` \
             or run `down`."
        ));
    }
}
