//! Sends a server the checkout's file, with its secrets, the files that it names and its code.

use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Component, Path, PathBuf},
};

use driver_config::delivered::Delivered;
use executor_remote::wire::code::{ImageUpload, Parts};
use executor_source::Store;
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    id::RevisionDigest,
    tree::CollectTree as _,
};

use super::{behind, pem, server::Server, variables};
use crate::{
    code,
    error::{InputError, Outcome, cannot},
    front_end::{Context, FrontEnd, Intent},
    hosts, inputs,
    messages::{NamedFile, Request, WantedFiles},
    remote_command::RemoteCommand,
};

/// The name of the readable copy of the file on the server.
const COPY: &str = "cluster.toml";

/// A file for the server's project directory.
struct LocalFile {
    /// Relative to the cluster file.
    path: PathBuf,
    content: Vec<u8>,
    is_executable: bool,
}

impl LocalFile {
    /// Reads the file that the cluster file in `base` names as `written`.
    fn read(base: &Path, written: &Path) -> Outcome<Self> {
        let path = within_project(written)?;
        let failed = cannot(format!("read {}", written.display()));
        let full = base.join(written);
        let content = fs::read(&full).map_err(&failed)?;
        let mode = full.metadata().map_err(failed)?.permissions().mode();
        Ok(Self { path, content, is_executable: mode & 0o100 != 0 })
    }

    fn describe(&self) -> NamedFile {
        NamedFile {
            path: self.path.clone(),
            digest: RevisionDigest::of(&self.content).to_string(),
            is_executable: self.is_executable,
        }
    }
}

/// Adds the file of `context` to `command`. With `intent`, its release goes too.
pub(super) fn send(
    front_end: &dyn FrontEnd,
    context: &Context,
    server: &mut Server,
    command: &mut RemoteCommand,
    intent: Option<Intent<'_>>,
) -> Outcome {
    let Some(resolved) = context.resolved() else { return Ok(()) };
    let mut file = Delivered::new(resolved, context.inputs());
    hosts::for_server(&mut file.startup.providers, &server.greeting.ssh)?;
    let base = std::path::absolute(context.base_dir()).map_err(cannot("find the file's folder"))?;
    let project = server.greeting.project.clone();
    file.startup.move_store_files(&base, &project);
    file.server = Some(server.target.to_string());
    let (shape, mut paths) = pem::moved(&file.shape, &base, &project);
    file.shape = shape;
    file.named.clone_from(&paths);
    // If the checkout lacks one, the server keeps its copy.
    paths.retain(|path| base.join(path).is_file());
    paths.extend(resolved.driver.files.iter().map(PathBuf::from));
    if let Some(kubeconfig) = super::cluster::use_own_account(&mut file, server) {
        paths.remove(Path::new(&kubeconfig));
    }
    for path in &paths {
        file.named.insert(within_project(path)?);
    }
    let named = send_named(context, &paths, server)?;
    let stored = variables::read(context, resolved, &server.greeting.variables, command)?;
    command.file = Some(file);
    let Some(intent) = intent else { return Ok(()) };
    if !resolved.builds.is_empty() && matches!(intent, Intent::Deploy { .. }) {
        variables::require_new_secrets(context, &command.secrets)?;
    }
    command.variables = Some(stored);
    command.notes.extend(super::resume::warn_of_outdated(server, &command.secrets));
    command.sets.based_on.clone_from(&server.greeting.variables.id);
    if let Some(release) = send_release(front_end, context, server, intent)? {
        let (release, _paths) = pem::moved(&release, &base, &project);
        command.release = Some(release);
    }
    if context.applied().is_none() {
        let also =
            if named.is_empty() { String::new() } else { format!(", with copies of {named}") };
        command.notes.push(format!("note: the driver runs on {}{also}", server.target));
    }
    if let Some(live) = context.applied() {
        command.notes.extend(behind::warning(live, &context.base_dir(), &command.who));
    }
    Ok(())
}

/// Sends a readable copy of the file, and the files that it names. Returns a list of those.
fn send_named(
    context: &Context,
    paths: &BTreeSet<PathBuf>,
    server: &mut Server,
) -> Outcome<String> {
    let text = context.render()?;
    let text = format!("# A copy for reading. The driver uses what `levelhead up` sends.\n{text}");
    let mut files =
        vec![LocalFile { path: COPY.into(), content: text.into_bytes(), is_executable: false }];
    for written in paths {
        let file = LocalFile::read(&context.base_dir(), written)?;
        if files.iter().all(|known| known.path != file.path) {
            files.push(file);
        }
    }
    server.call(&Request::PutNamed(files.iter().map(LocalFile::describe).collect()), |call| {
        let WantedFiles { positions } = call.receive()?;
        for file in positions.into_iter().filter_map(|position| files.get(position)) {
            call.send_content(&file.content)?;
        }
        Ok(())
    })?;
    let names = files.iter().skip(1).map(|file| file.path.display().to_string());
    Ok(names.collect::<Vec<_>>().join(", "))
}

/// The relative path `written` in its normal form.
fn within_project(written: &Path) -> Result<PathBuf, InputError> {
    let path: PathBuf = written.components().filter(|part| *part != Component::CurDir).collect();
    if !path.starts_with("~") && path.components().all(|part| matches!(part, Component::Normal(_)))
    {
        return Ok(path);
    }
    Err(InputError::OutsideProject(written.to_owned()))
}

/// Takes the snapshots, builds the images and sends them. Returns the shape that names them.
fn send_release(
    front_end: &dyn FrontEnd,
    context: &Context,
    server: &mut Server,
    intent: Intent<'_>,
) -> Outcome<Option<ClusterShape>> {
    let store = Store::of(context.paths().dir());
    // With the lists of the live snapshots, the plan can count the files that have changed.
    let groups = context.applied().into_iter().flat_map(ClusterShape::groups);
    let mut ids = code::snapshots(groups.map(|group| &*group.spec));
    ids.retain(|id| !store.read(id).is_ok_and(|list| list.is_some()));
    if !ids.is_empty() {
        server
            .call(&Request::GetCode { ids }, |call| code::receive(call, &store, Parts::ListOnly))?;
    }
    let Some(shape) = context.release(intent)? else {
        return Ok(None);
    };
    let deploys = matches!(intent, Intent::Deploy { .. });
    let ids = code::snapshots(shape.groups().map(|group| &*group.spec));
    if deploys && !ids.is_empty() {
        send_code(front_end, server, &store, &ids)?;
    }
    if deploys {
        send_inputs(front_end, server, &context.base_dir(), &shape)?;
    }
    let needs_image = |spec: &&NodeSpec| match context.loaded().providers.get(&spec.provider) {
        // With the option `host`, the image was built on the engine that runs it.
        Some(provider) if provider.kind == "docker" => !provider.options.contains_key("host"),
        Some(_) | None => deploys,
    };
    let specs = shape.groups().map(|group| &*group.spec).filter(needs_image);
    let images: BTreeSet<_> = specs.filter_map(NodeSpec::unpushed_image).collect_tree();
    for image in images {
        send_image(front_end, server, &store, image)?;
    }
    let mut origin = shape.origin().clone();
    // The server finds a run by its name.
    origin.found_by_path = false;
    // Its journal may be older than the nodes, after the loss of another server.
    origin.options.adopts = true;
    if let Some(resolved) = context.resolved() {
        origin.options.release.values.env_files.clone_from(&resolved.driver.env_files);
    }
    Ok(Some(shape.with_origin(origin)))
}

pub(super) fn send_code(
    front_end: &dyn FrontEnd,
    server: &mut Server,
    store: &Store,
    ids: &[String],
) -> Outcome {
    let report = front_end.progress("the code");
    server.call(&Request::PutCode, |call| code::send(call, store, ids, &report))
}

pub(super) fn send_image(
    front_end: &dyn FrontEnd,
    server: &mut Server,
    store: &Store,
    image: &str,
) -> Outcome {
    let request = Request::PutImage(image.to_owned());
    let action = format!("send the image {image}");
    let mut send = |upload: &mut ImageUpload<'_>| {
        server.call(&request, |call| {
            call.transfer(&action, async |to, from| upload.send(to, from).await)
        })
    };
    let report = front_end.progress("the image");
    let mut upload = ImageUpload::new(store, image, &report);
    match send(&mut upload) {
        Err(refused) if upload.may_retry() => {
            tracing::debug!(error = refused.message, image, "sending the whole image");
            send(&mut upload)
        }
        outcome => outcome,
    }
}

pub(super) fn send_inputs(
    front_end: &dyn FrontEnd,
    server: &mut Server,
    base: &Path,
    shape: &ClusterShape,
) -> Outcome {
    for name in inputs::declared(shape) {
        if let Some(path) = inputs::in_checkout(base, name) {
            let report = front_end.progress("an input");
            server.call(&Request::PutInput(name.to_owned()), |call| {
                inputs::send(call, path, report)
            })?;
        } else {
            server.tell(&Request::RequireInput(name.to_owned()))?;
            front_end
                .note(&format!("note: the input `{name}` is the one that {} has", server.target));
        }
    }
    Ok(())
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
