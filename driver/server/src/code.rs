//! The snapshots, images and secrets that a shape needs, and the calls that carry its code.

use std::collections::BTreeSet;

use executor_plugin::StageSink;
use executor_remote::wire::code::{self, Parts};
use executor_source::{Store, id_of};
use reconciler_core::{
    desired::{ClusterShape, NodeSpec, Notify, SecretRef},
    tree::CollectTree as _,
};

use crate::{
    error::{Outcome, cannot},
    messages::Snapshots,
    wire::Call,
};

/// The specs of the groups of `shape`, and those that it keeps for a rollback.
pub(crate) fn specs(shape: &ClusterShape) -> impl Iterator<Item = &NodeSpec> {
    shape.needed_specs().map(AsRef::as_ref)
}

pub(crate) fn snapshots<'a>(specs: impl Iterator<Item = &'a NodeSpec>) -> Vec<String> {
    specs.filter_map(id_of).collect_tree::<BTreeSet<_>>().into_iter().collect()
}

pub(crate) fn secrets<'a>(specs: impl Iterator<Item = &'a NodeSpec>) -> BTreeSet<SecretRef> {
    specs.flat_map(|spec| spec.all_secrets().secret_env.clone().into_values()).collect_tree()
}

/// The secrets of logins and notifications, which the driver reads whenever it needs them.
pub(crate) fn run_secrets(shape: &ClusterShape) -> impl Iterator<Item = SecretRef> {
    let logins = shape
        .services()
        .filter_map(|(_, service)| service.http.as_ref()?.options.basic_auth.as_ref());
    let receivers = shape.run_settings().notify.iter().flat_map(Notify::secrets);
    logins.chain(receivers.map(|(_, url)| url)).cloned()
}

/// The secrets that belong to the releases of `shape`, also to those that a rollback may restore.
pub(crate) fn all_secrets(shape: &ClusterShape) -> BTreeSet<SecretRef> {
    let releases = &shape.origin().releases;
    let mut all = secrets(specs(shape));
    all.extend(releases.shapes.iter().map(|kept| &kept.shape).chain([shape]).flat_map(run_secrets));
    let pending = releases.pending.iter().flat_map(|pending| pending.services.values());
    all.extend(
        pending.filter_map(|spec| spec.as_service()?.http.as_ref()?.options.basic_auth.clone()),
    );
    all
}

/// Offers those of `ids` that `store` has, and sends those that the other side wants.
pub(crate) fn send(call: &mut Call, store: &Store, ids: &[String], report: &StageSink) -> Outcome {
    call.send(&Snapshots { ids: ids.iter().filter(|id| store.has(id)).cloned().collect() })?;
    let wanted: Snapshots = call.receive()?;
    for id in wanted.ids {
        call.transfer(&format!("send snapshot {id}"), async |to, from| {
            code::send_snapshot(to, from, store, &id, report).await
        })?;
    }
    Ok(())
}

/// The other end of [`send`].
pub(crate) fn receive(call: &mut Call, store: &Store, parts: Parts) -> Outcome {
    let mut wanted: Snapshots = call.receive()?;
    let _writing = store.begin_writing().map_err(cannot("store the code"))?;
    wanted.ids.retain(|id| !store.has(id));
    call.send(&wanted)?;
    for id in wanted.ids {
        call.transfer(&format!("store snapshot {id}"), async |to, from| {
            code::receive_snapshot(to, from, store, &id, parts).await
        })?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use executor_source::{Mode, scan};

    use super::*;
    use crate::wire::tests::connected;

    #[test]
    fn a_snapshot_travels_both_ways_with_or_without_its_files() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("app.py"), "print(1)").unwrap();
        let listing = scan::folder(dir.path(), &[]).unwrap();
        let [ada, server, bob] =
            ["ada", "server", "bob"].map(|name| Store::of(&dir.path().join(name)));
        let id = ada.capture(&listing, Mode::Keep).unwrap().id();
        let ids = ["unknown".to_owned(), id.clone()];
        let report: StageSink = std::sync::Arc::new(drop);
        let answer = |request: &str, call: &mut Call| match request {
            "put" => receive(call, &server, Parts::ListAndFiles),
            _ => send(call, &server, &ids, &report),
        };
        connected(answer, |wire| {
            wire.call(&"put", |call| send(call, &ada, &ids, &report)).unwrap();
            assert!(server.has(&id));
            wire.call(&"get", |call| receive(call, &bob, Parts::ListOnly)).unwrap();
            assert!(bob.read(&id).unwrap().is_some() && !bob.has(&id));
            wire.call(&"get", |call| receive(call, &bob, Parts::ListAndFiles)).unwrap();
            assert!(bob.has(&id));
        });
    }
}
