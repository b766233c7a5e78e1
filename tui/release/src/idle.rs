//! The images of groups with `count = 0`. `up` leaves them out, and `scale` and `run` build them.

use std::collections::BTreeMap;

use driver_config::StoreKind;
use driver_protocol::Edit;
use executor_source::Mode;
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    id::GroupId,
    release::ReleaseNote,
};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
    visit,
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
    let config = &context.config;
    let Some(resolved) = config.resolved.as_ref().filter(|file| !file.driver.is_delivered) else {
        return Ok(None);
    };
    let Some(live) = config.applied().filter(|live| !live.origin().down) else { return Ok(None) };
    // The driver reports an unknown group, and a count that `autoscale` forbids.
    let is_plain = |name: &GroupId| live.group(name).is_some() && live.autoscale(name).is_none();
    if visit::current().is_some() || !groups.iter().chain(counts.keys()).all(is_plain) {
        return Ok(None);
    }
    let Some(file) = config.shape_to_apply() else { return Ok(None) };
    let copy = WorkingCopy::of(context);
    let mut builder = Builder::new(context, &copy, Mode::Keep, Machines::of(context));
    let mut note = ReleaseNote::default();
    let mut specs = BTreeMap::new();
    for name in groups.iter().filter(|name| !file.needs_image(name) && !live.needs_image(name)) {
        let Some((group, build)) = file.group(name).zip(resolved.builds.get(name)) else {
            continue;
        };
        if !config.is_unchanged() {
            let message = format!(
                "cannot build the image of `{name}`: {} has changes that are not applied",
                context.file.display()
            );
            if live.group(name).is_some_and(|group| !group.spec.is_unbuilt()) {
                print::note(format!("warning: {message}; it keeps its earlier image"));
                continue;
            }
            return Err(Failure::new(Exit::Refused, message)
                .hint("run `levelhead up`, and then this command again"));
        }
        let image = builder.image(group, build, &mut note)?;
        if live.group(name).and_then(|group| group.spec.shape.image.as_ref()) != Some(&image) {
            specs.insert(name, NodeSpec::clone(&group.spec).with_built_image(&image));
        }
    }
    if specs.is_empty() {
        return Ok(None);
    }
    let built = file.with_code(|group| specs.get(&group.group).unwrap_or(&group.spec).clone());
    let mut origin = file.origin().clone();
    origin.options.keeps_release = true;
    origin.options.merge = false;
    origin.options.release = note;
    let shape = scaled_like(&built, live, counts)?.with_origin(origin);
    Ok(Some(Edit::File { shape: Box::new(shape), digest: context.loaded.digest.clone() }))
}

/// `file` with what `scale`, `stop` and `rm` have done to `live`, and then with `counts`.
fn scaled_like(
    file: &ClusterShape,
    live: &ClusterShape,
    counts: &BTreeMap<GroupId, u32>,
) -> Result<ClusterShape, Failure> {
    let names = file.groups().map(|group| group.group.clone());
    let removed = names.filter(|name| live.group(name).is_none()).collect();
    let powers = live.groups().map(|group| (group.group.clone(), group.power.clone()));
    let mut all = live.counts();
    all.extend(counts.clone());
    let shape = file.with_power(powers.collect::<BTreeMap<_, _>>()).without(&removed);
    shape
        .and_then(|shape| shape.with_counts(&all))
        .map_err(|error| Failure::new(Exit::Invalid, error.to_string()))
}
