//! Sends a server the checkout's file, with its secrets, the files that it names and its code.

use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Component, Path, PathBuf},
};

use driver_config::delivered::{Delivered, SecretValues};
use driver_protocol::Edit;
use executor_source::Store;
use reconciler_core::{desired::ClusterShape, id::RevisionDigest};
use tui_release::Intent;
use tui_session::{
    context::Context,
    output::exit::{Exit, Failure},
    visit::Visit,
};

use super::{behind, pem, server::Server};
use crate::{
    code, hosts,
    messages::{NamedFile, Request},
    wire::{Outcome, cannot},
};

/// The name of the readable copy of the file on the server.
const COPY: &str = "cluster.toml";

/// Adds the file of `context` to `visit`. With `intent`, its release goes too.
pub(super) fn send(
    context: &Context,
    server: &mut Server,
    visit: &mut Visit,
    intent: Option<Intent<'_>>,
) -> Outcome {
    let Some(resolved) = &context.config.resolved else { return Ok(()) };
    let mut file = Delivered::new(resolved, &context.config.inputs);
    hosts::for_server(&mut file.startup.providers, &server.greeting.ssh)?;
    let base = std::path::absolute(context.base_dir()).map_err(cannot("find the file's folder"))?;
    let project = server.greeting.project.clone();
    let (shape, mut paths) = pem::moved(&file.shape, &base, &project);
    file.shape = shape;
    // If the checkout lacks one, the server keeps its copy.
    paths.retain(|path| base.join(path).is_file());
    paths.extend(resolved.driver.files.iter().map(PathBuf::from));
    let named = send_named(context, &paths, server)?;
    let mut references = code::secrets(code::specs(&file.shape));
    references.extend(resolved.driver.secrets.iter().cloned());
    visit.secrets = SecretValues::read(references, &context.base_dir());
    visit.file = Some(file);
    let Some(intent) = intent else { return Ok(()) };
    let release = send_release(context, server, intent)?;
    visit.release = release.map(|shape| pem::moved(&shape, &base, &project).0);
    let also = if named.is_empty() { String::new() } else { format!(", with copies of {named}") };
    visit.notes.push(format!("note: the driver runs on {}{also}", server.target));
    let live = context.config.applied();
    visit
        .notes
        .extend(live.and_then(|live| behind::warning(live, &context.base_dir(), &visit.who)));
    Ok(())
}

/// Sends a readable copy of the file, and the files that it names. Returns a list of those.
fn send_named(
    context: &Context,
    paths: &BTreeSet<PathBuf>,
    server: &mut Server,
) -> Outcome<String> {
    let source = context.config.source.as_ref();
    let text =
        source.map(|it| driver_config::render(it, &context.config.inputs, &context.catalogue));
    let text = text.transpose()?.unwrap_or_default();
    let text = format!("# A copy for reading. The driver uses what `levelhead up` sends.\n{text}");
    let mut files = vec![(PathBuf::from(COPY), text.into_bytes(), false)];
    for written in paths {
        let (path, full) = (within_project(written)?, context.base_dir().join(written));
        let read = fs::read(&full).and_then(|bytes| Ok((bytes, full.metadata()?)));
        let (bytes, facts) = read.map_err(cannot(format!("read {}", written.display())))?;
        if files.iter().all(|(known, ..)| *known != path) {
            files.push((path, bytes, facts.permissions().mode() & 0o100 != 0));
        }
    }
    let describe = |(path, bytes, is_executable): &(PathBuf, Vec<u8>, bool)| NamedFile {
        path: path.clone(),
        digest: RevisionDigest::of(bytes).to_string(),
        is_executable: *is_executable,
    };
    let wanted: Vec<usize> =
        server.ask(&Request::PutNamed(files.iter().map(describe).collect()))?;
    for (path, bytes, _) in wanted.into_iter().filter_map(|position| files.get(position)) {
        let sent = server.wire.send_stream(|to| to.write_all(bytes));
        sent.map_err(cannot(format!("send {}", path.display())))?;
        server.wire.receive::<()>()?;
    }
    let names = files.iter().skip(1).map(|(path, ..)| path.display().to_string());
    Ok(names.collect::<Vec<_>>().join(", "))
}

/// The relative path `written` in its normal form.
fn within_project(written: &Path) -> Outcome<PathBuf> {
    let path: PathBuf = written.components().filter(|it| *it != Component::CurDir).collect();
    if !path.starts_with("~") && path.components().all(|part| matches!(part, Component::Normal(_)))
    {
        return Ok(path);
    }
    let written = written.display();
    let text =
        format!("cannot send {written} to the driver's server: it is outside the file's folder");
    let hint = "name a link to it in that folder, or an absolute path on the server";
    Err(Failure::new(Exit::Invalid, text).hint(hint))
}

/// Takes the snapshots, builds the images and sends them. Returns the shape that names them.
fn send_release(
    context: &Context,
    server: &mut Server,
    intent: Intent<'_>,
) -> Outcome<Option<ClusterShape>> {
    let store = Store::of(context.paths.dir());
    // With the lists of the live snapshots, the plan can count the files that have changed.
    let groups = context.config.applied().into_iter().flat_map(ClusterShape::groups);
    let mut ids = code::snapshots(groups.map(|group| &*group.spec));
    ids.retain(|id| !store.read(id).is_ok_and(|list| list.is_some()));
    if !ids.is_empty() {
        server.wire.send(&Request::GetCode { ids, with_files: false })?;
        code::receive(&mut server.wire, &store)?;
    }
    let Edit::File { shape, .. } = tui_release::file_edit(context, intent)? else {
        return Ok(None);
    };
    let deploys = matches!(intent, Intent::Deploy { .. });
    let ids = code::snapshots(shape.groups().map(|group| &*group.spec));
    if deploys && !ids.is_empty() {
        server.wire.send(&Request::PutCode)?;
        code::send(&mut server.wire, &store, &ids, true)?;
    }
    let needs_image = |group: &&std::sync::Arc<reconciler_core::desired::RunNodeGroupSpec>| {
        match context.loaded.providers.get(&group.spec.provider).filter(|it| it.kind == "docker") {
            // The image was built on the engine that the option names.
            Some(docker) => !docker.options.contains_key("host"),
            None => deploys,
        }
    };
    let images = shape.groups().filter(needs_image).filter_map(|it| it.spec.unpushed_image());
    for image in images.collect::<BTreeSet<_>>() {
        server.wire.send(&Request::PutImage(image.to_owned()))?;
        code::send_image(&mut server.wire, &store, image)?;
    }
    let mut origin = shape.origin().clone();
    // The server finds a run by its name.
    origin.found_by_path = false;
    Ok(Some(shape.with_origin(origin)))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_named_file_cannot_leave_the_project() {
        let within_project = |path: &str| super::within_project(path.as_ref());
        assert!(within_project("~/cert.pem").is_err());
        assert_eq!(within_project("./tls//cert.pem").unwrap().to_str(), Some("tls/cert.pem"));
        assert!(within_project("../cert.pem").is_err() && within_project("a/../../b").is_err());
    }
}
