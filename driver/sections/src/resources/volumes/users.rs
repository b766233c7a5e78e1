//! Checks that the groups that mount a volume can share it.

use std::ops::Range;

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::{reader::At, version::FileVersion},
};
use reconciler_core::{
    desired::{VolumeAccess, VolumeMount, VolumeSpec},
    id::{GroupId, ProviderName, ResourceName},
};

use crate::parsed_group::ParsedGroup;

/// A group that mounts the volume.
pub(super) struct User<'g, 'd> {
    pub(super) group: &'g ParsedGroup<'d>,
    /// The location of the mount.
    pub(super) span: Range<usize>,
    writes: bool,
}

impl<'g, 'd> User<'g, 'd> {
    /// `group` as a user of `volume`, if one of its `mounts` names it.
    pub(super) fn of(
        group: &'g ParsedGroup<'d>,
        mounts: &[At<VolumeMount>],
        volume: &ResourceName,
    ) -> Option<Self> {
        let of_volume = mounts.iter().filter(|mount| mount.value.name == *volume);
        let mount = of_volume.min_by_key(|mount| mount.value.read_only)?;
        Some(Self { group, span: mount.span.clone(), writes: !mount.value.read_only })
    }

    pub(super) fn provider(&self) -> &ProviderName {
        &self.group.group.spec.provider
    }

    pub(super) fn has_image(&self) -> bool {
        self.group.group.spec.shape.image.is_some()
    }

    const fn name(&self) -> &GroupId {
        &self.group.group.group
    }
}

pub(super) fn check(
    version: FileVersion,
    name: &ResourceName,
    spec: &VolumeSpec,
    users: &[User<'_, '_>],
    out: &mut Report,
) {
    for user in users.iter().filter(|user| *user.provider() != spec.provider) {
        let (group, theirs, ours) = (user.name(), user.provider(), &spec.provider);
        let message = format!(
            "volume `{name}` is on provider `{ours}`, but group `{group}` runs on `{theirs}`"
        );
        let hint = if users.iter().all(|other| other.provider() == theirs) {
            format!("remove `provider` from [volume.{name}]")
        } else {
            format!("providers cannot share a volume; declare another one for `{group}`")
        };
        out.push(Diagnostic::new(user.span.clone(), message).hint(hint));
    }
    if !spec.external && spec.access != VolumeAccess::PerSlot {
        check_accounts(name, users, out);
    }
    let writers: Vec<_> = users.iter().filter(|user| user.writes).collect();
    if spec.access == VolumeAccess::Single && !check_single(name, spec, &writers, out) {
        return;
    }
    if version == FileVersion::V2 && spec.access != VolumeAccess::Shared {
        for writer in writers {
            check_surge(name, writer, out);
        }
    }
}

/// Returns true if at most one node writes.
fn check_single(
    name: &ResourceName,
    spec: &VolumeSpec,
    writers: &[&User<'_, '_>],
    out: &mut Report,
) -> bool {
    let nodes: u64 = writers.iter().map(|writer| u64::from(writer.group.group.count)).sum();
    let (Some(first), Some(last), 2..) = (writers.first(), writers.last(), nodes) else {
        return true;
    };
    let message = format!("volume `{name}` allows one writer, but {nodes} nodes would write to it");
    let shared = format!("set `access = \"shared\"` in [volume.{name}] if they can share files");
    let problem = Diagnostic::new(last.span.clone(), message);
    out.push(if writers.len() > 1 {
        let other = format!("group `{}` writes to it too", first.name());
        let hint = format!("{shared}, or mount it read-only where it is only read");
        problem.related(first.span.clone(), other).hint(hint)
    } else if spec.external || !last.group.group.policy.update.max_surge.is_zero() {
        problem.hint(shared)
    } else {
        problem.hint(format!("{shared}, or `access = \"per-slot\"` to give each node its own"))
    });
    false
}

fn check_surge(name: &ResourceName, writer: &User<'_, '_>, out: &mut Report) {
    let update = writer.group.table(&["policy", "update"]);
    let policy = &writer.group.group.policy.update;
    let Some(surge) = update.raw("max_surge").filter(|_| !policy.max_surge.is_zero()) else {
        return;
    };
    let message = format!(
        "group `{}` cannot surge, because volume `{name}` has one writer at a time",
        writer.name()
    );
    let needs_surge = update.raw("max_unavailable").is_some() && policy.max_unavailable.is_zero();
    let keys = if needs_surge { "`max_surge` and `max_unavailable`" } else { "`max_surge`" };
    let problem =
        Diagnostic::new(surge.span(), message).related(writer.span.clone(), "mounted here");
    out.push(
        problem.hint(format!("remove {keys}; the old node then stops before the new one starts")),
    );
}

/// A directory has one owner, so the processes that use it cannot run as different users.
fn check_accounts(name: &ResourceName, users: &[User<'_, '_>], out: &mut Report) {
    let mut accounts = users.iter().filter_map(|user| {
        let spec = &user.group.group.spec;
        let written = spec.settings().user.filter(|_| spec.shape.image.is_none())?;
        let account = written.split(':').next()?.to_owned();
        (!matches!(account.as_str(), "root" | "0")).then_some((user, account))
    });
    let Some((first, owner)) = accounts.next() else { return };
    for (user, account) in accounts.filter(|(_, account)| *account != owner) {
        let message = format!("volume `{name}` cannot belong to both `{owner}` and `{account}`");
        let hint = format!("set `boot.user = \"{owner}\"` in group `{}` too", user.name());
        let problem = Diagnostic::new(user.span.clone(), message).hint(hint);
        out.push(problem.related(first.span.clone(), format!("mounted here as `{owner}`")));
    }
}
