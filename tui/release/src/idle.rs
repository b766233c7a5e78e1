//! The images of groups with `count = 0`. `up` leaves them out, and `scale` and `run` build them.

use std::collections::BTreeMap;

use driver_config::StoreKind;
use driver_protocol::Edit;
use executor_source::Mode;
use reconciler_core::{
    desired::{ClusterShape, NodeSpec, RunNodeGroupSpec},
    id::GroupId,
    release::ReleaseNote,
};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
    remote_command,
};

use crate::{build::Builder, machines::Machines, working_copy::WorkingCopy};

/// True if a deploy of `file` does not build the image of `name`.
pub(crate) fn is_left_out(context: &Context, file: &ClusterShape, name: &GroupId) -> bool {
    let Some(resolved) = &context.config.resolved else { return false };
    // A driver elsewhere may have scaled the group up, and `scale` and `run` cannot build there.
    if file.needs_image(name) || context.remote.is_some() || resolved.driver.host.is_some() {
        return false;
    }
    let Some(live) = context.config.applied() else {
        return resolved.store.kind != StoreKind::Etcd;
    };
    !file.with_live_edits_of(live).needs_image(name)
}

/// Builds the images that `up` has left out for `groups`. Returns the edit that gives them to the run
/// and sets `counts`, or `None` if no image changes. Other groups keep their code.
pub fn first_node_edit(
    context: &Context,
    groups: &[GroupId],
    counts: &BTreeMap<GroupId, u32>,
) -> Result<Option<Edit>, Failure> {
    let Some(live) = context.config.applied() else { return Ok(None) };
    if live.origin().down || remote_command::current().is_some() {
        return Ok(None);
    }
    // The driver reports an unknown group, and a count that `autoscale` forbids.
    let mut named = groups.iter().chain(counts.keys());
    if named.any(|name| live.group(name).is_none() || live.autoscale(name).is_some()) {
        return Ok(None);
    }
    let Some(file) = context.config.shape_to_apply() else { return Ok(None) };
    let mut note = ReleaseNote::default();
    let specs = build_left_out(context, &file, live, groups, &mut note)?;
    if specs.is_empty() {
        return Ok(None);
    }
    let built = file.with_code(|group| specs.get(&group.group).unwrap_or(&group.spec).clone());
    let mut origin = file.origin().clone();
    origin.options.keeps_release = true;
    origin.options.merge = false;
    origin.options.release = note;
    origin.options.scales = Some(counts.clone());
    // The driver merges the live edits when it plans. One before 0.1.4 ignores `scales`, so the
    // request also has those from before the build.
    let shape = built.with_origin(origin).scaled_like(live);
    let shape = shape.map_err(|error| Failure::new(Exit::Invalid, error.to_string()))?;
    Ok(Some(Edit::File { shape: Box::new(shape), digest: context.loaded.digest.clone() }))
}

/// Builds the idle ones among `groups`, and returns the specs of those that get another image.
fn build_left_out(
    context: &Context,
    file: &ClusterShape,
    live: &ClusterShape,
    groups: &[GroupId],
    note: &mut ReleaseNote,
) -> Result<BTreeMap<GroupId, NodeSpec>, Failure> {
    let mut specs = BTreeMap::new();
    let Some(resolved) = &context.config.resolved else { return Ok(specs) };
    if resolved.driver.is_delivered {
        return Ok(specs);
    }
    let copy = WorkingCopy::of(context);
    let mut builder = Builder::new(context, &copy, Mode::Keep, Machines::of(context));
    for name in groups.iter().filter(|name| !file.needs_image(name) && !live.needs_image(name)) {
        let Some(build) = resolved.builds.get(name) else { continue };
        let Some(declared) = file.group(name) else { continue };
        let Some(deployed) = live.group(name) else { continue };
        if !context.config.is_unchanged() {
            keep_earlier_image(context, deployed)?;
            continue;
        }
        let image = builder.image(declared, build, note)?;
        if deployed.spec.shape.image.as_ref() != Some(&image) {
            specs.insert(name.clone(), NodeSpec::clone(&declared.spec).with_built_image(&image));
        }
    }
    Ok(specs)
}

/// Sending an edited file would deploy its edits. Fails if `group` has no image to keep.
fn keep_earlier_image(context: &Context, group: &RunNodeGroupSpec) -> Result<(), Failure> {
    let message = format!(
        "cannot build the image of `{}`: {} has changes that are not applied",
        group.group,
        context.file_name()
    );
    if group.spec.is_unbuilt() {
        let failure = Failure::new(Exit::Refused, message);
        return Err(failure.hint("run `levelhead up`, and then this command again"));
    }
    print::note(format!("warning: {message}; it keeps its earlier image"));
    Ok(())
}
