//! Finds the parts of a leader's work that this machine could not do. It changes no node.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    fs::File,
    io,
    time::Duration,
};

use driver_client::Offline;
use driver_config::{delivered, delivered::SecretValues};
use driver_controller::{
    backend::{Providers, check_declared},
    options::Options,
};
use driver_event_loop::{applied::Applied, providers::build_providers};
use driver_hosts::code::Code;
use driver_sections::provider::is_used;
use executor_plugin::Provider;
use executor_secret::Missing;
use executor_source::Store;
use executor_util::error::chain;
use futures_util::future::join_all;
use reconciler_core::{
    desired::{ClusterShape, Tls},
    effect::Listing,
    id::ProviderName,
    leadership::Obstacle,
    redact::Redacted,
    tree::CollectTree as _,
};

/// A provider that takes longer counts as unreachable.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// Each obstacle with its cause, which is only logged.
pub(super) type Findings = BTreeMap<Obstacle, String>;

/// Checks the journal, the providers, the secrets and the code, as a new leader would use them.
pub(super) async fn check(options: Options) -> Findings {
    try_check(options).await.unwrap_or_else(|why| [(Obstacle::Startup, why)].into())
}

async fn try_check(mut options: Options) -> Result<Findings, String> {
    // A provider may have been added since this process started.
    for (name, decl) in Applied::read(options.paths.dir()).into_iter().flat_map(Applied::providers)
    {
        options.providers.entry(name).or_insert(decl);
    }
    let journal = Offline::open(&options.paths).map_err(|error| chain(&error))?;
    let (Some(shape), holdings) = (journal.live_shape(), journal.holdings()) else {
        return Ok(Findings::new());
    };
    check_declared(&options, holdings).map_err(|refusal| refusal.message)?;
    let built = build_providers(&options, holdings, false);
    let (mut providers, guards) = built.map_err(|error| chain(&error))?;
    guards.refresh().await;
    if let Some(refusal) = guards.refusal() {
        return Err(refusal.message);
    }
    let elsewhere = guards.elsewhere();
    let mut findings = Findings::new();
    providers.retain(|name, _| {
        !elsewhere.contains(name) && (holdings.uses(name) || is_used(name, shape))
    });
    let reached = providers.iter().map(|(name, it)| unreachable(&options, name, it.as_ref()));
    findings.extend(join_all(reached).await.into_iter().flatten());
    code_of(&options).fetch(shape, &providers).await;
    if let Err(error) = fetch_sets(&options, shape, &providers).await {
        tracing::warn!(%error, "cannot fetch the run's secrets and variables");
    }
    findings.extend(missing_secrets(&options, shape));
    findings.extend(missing_files(&options, shape));
    for provider in elsewhere {
        let why = "only the driver of their machine can".to_owned();
        findings.insert(Obstacle::LocalNodes { provider }, why);
    }
    Ok(findings)
}

fn missing_secrets(options: &Options, shape: &ClusterShape) -> Findings {
    // On a server, the sets may have secrets that are newer than this process.
    let mut secrets = options.secrets.clone();
    if SecretValues::are_kept_in(&options.base_dir) {
        secrets = delivered::secrets(&options.base_dir);
        secrets.follow(shape);
    }
    let missing = shape.groups().filter(|it| it.count > 0).filter_map(|it| {
        let missing = secrets.resolve(&it.spec.all_secrets()).err()?;
        Some((Obstacle::Secret { group: it.group.clone() }, Missing::summary(&missing)))
    });
    missing.collect_tree()
}

fn missing_sets<'a>(
    options: &'a Options,
    shape: &'a ClusterShape,
) -> impl Iterator<Item = &'a str> {
    shape
        .origin()
        .releases
        .values
        .files()
        .filter(|id| !delivered::set_path(&options.base_dir, id).exists())
}

/// Gets the missing sets from the other drivers' servers, which have them at the same path. The id of
/// a set proves its content, so no other host can make one up.
async fn fetch_sets(
    options: &Options,
    shape: &ClusterShape,
    providers: &Providers,
) -> io::Result<()> {
    let missing: BTreeSet<_> = missing_sets(options, shape).collect_tree();
    if missing.is_empty() || !SecretValues::are_kept_in(&options.base_dir) {
        return Ok(());
    }
    let project = std::path::absolute(&options.base_dir)?;
    let salt: Vec<u8> =
        serde_json::from_slice(&fs::read(project.with_file_name(delivered::SALT))?)?;
    for id in missing {
        let path = delivered::set_path(&project, id);
        let is_right = |content: &[u8]| delivered::set_id(content, &salt) == id;
        for sites in providers.values().filter_map(|provider| provider.sites()) {
            if let Some(content) = sites.fetch_file(shape.uuid, &path, &is_right).await {
                delivered::keep_set(&project, id, &content)?;
                break;
            }
        }
    }
    Ok(())
}

/// The groups whose secrets or variables are in a set that this machine lacks.
pub(super) fn missing_values(options: &Options, shape: &ClusterShape) -> Vec<Obstacle> {
    if missing_sets(options, shape).next().is_none() {
        return Vec::new();
    }
    let groups = shape
        .groups()
        .filter(|group| group.count > 0 && !group.spec.all_secrets().secret_env.is_empty());
    groups.map(|group| Obstacle::Secret { group: group.group.clone() }).collect()
}

fn code_of(options: &Options) -> Code {
    Code { store: Store::of(options.paths.dir()), base_dir: options.base_dir.clone() }
}

/// The code, sets of secrets and certificates of `shape` that this machine lacks. It connects to no
/// provider, and blocks.
pub(super) fn missing_files(options: &Options, shape: &ClusterShape) -> Findings {
    let code = code_of(options);
    let mut findings = Findings::new();
    for obstacle in missing_values(options, shape) {
        findings.insert(obstacle, "it lacks the values of the last deploy".to_owned());
    }
    for group in shape.groups().filter(|group| group.count > 0) {
        if code.lacks(&group.spec) {
            let why = "`levelhead up` sends it".to_owned();
            findings.insert(Obstacle::Code { group: group.group.clone() }, why);
        }
    }
    for (name, service) in shape.services() {
        let Some(Tls::Files { cert, key }) = service.http.as_ref().map(|http| &http.tls) else {
            continue;
        };
        if let Some(error) = [cert, key].into_iter().find_map(|path| File::open(path).err()) {
            findings.insert(Obstacle::Certificate { service: name.clone() }, error.to_string());
        }
    }
    findings
}

/// The provider, or those of its hosts that do not answer.
async fn unreachable(options: &Options, name: &ProviderName, provider: &dyn Provider) -> Findings {
    let answer = tokio::time::timeout(ANSWER_TIMEOUT, ask(options, name, provider)).await;
    let answer = answer.unwrap_or_else(|_late| Err(Redacted::new("it did not respond in time")));
    let hosts = provider.sites().into_iter().flat_map(executor_plugin::Sites::states);
    let hosts = hosts.filter_map(|(host, why)| {
        Some((Obstacle::Host { provider: name.clone(), host }, why?.to_string()))
    });
    let whole =
        answer.err().map(|it| (Obstacle::Provider { provider: name.clone() }, it.to_string()));
    hosts.chain(whole).collect_tree()
}

/// Lists the provider, unless that would open tunnels to its machines.
async fn ask(
    options: &Options,
    name: &ProviderName,
    provider: &dyn Provider,
) -> Result<(), Redacted> {
    if let Some(store) = provider.sites().and(provider.image_store()) {
        // This connects to every host, whose states then have the result.
        store.images(options.uuid).await;
        return Ok(());
    }
    let rents = options.providers.get(name).is_some_and(|decl| {
        options.catalogue.get(&decl.kind).is_some_and(|it| it.rents_machines(&decl.options))
    });
    if let Some(backend) = provider.backend().filter(|it| rents && it.always_has_id()) {
        return backend.id(options.uuid).await.map(drop).map_err(|failure| failure.message);
    }
    match options.secrets.listing(provider.list_owned(options.uuid).await) {
        Listing::Complete(_) | Listing::Partial(..) => Ok(()),
        Listing::Unknown(why) => Err(why),
    }
}
