//! Loads a config file into a shape, its providers and the run's settings, or reports every problem
//! in it.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use driver_sections::{
    Build, ProviderDecl, ProviderRegistry, SyncRule, build, capacity, group, placement, provider,
    resources::read::{self as resources, Declarations},
    run::guardrail,
};
use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        render::{ConfigError, ProblemView, Problems},
    },
    parse::{
        reader::Section,
        source::{self, Source},
        version::FileVersion,
    },
};
use reconciler_core::{
    desired::{ClusterShape, HttpRoute, JoinMode, Tls},
    id::{Generation, GroupId, ProviderName, RunName, Uuid},
    limits,
};
use serde::{Deserialize, Serialize};
use toml::de::DeTable;

use super::{
    agent,
    assemble::document::{Document, Texts},
    defaults,
    delivered::Delivered,
    driver_host::{self, DriverHost},
    inputs::Inputs,
    store::{self, StoreConfig},
    validate::{claims, host_mounts, provider_errors, provider_support::ProviderSupport},
};
use crate::agent::AgentListenConfig;

/// The oldest version of the config file format. This program also reads version 2.
pub const FORMAT_VERSION: u32 = 1;

/// Whether the driver applies changes to the config file without asking.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Confirm {
    /// The driver applies them immediately.
    #[default]
    Auto,
    /// An operator must confirm each plan.
    Manual,
}

/// The content of a valid config file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loaded {
    /// The path of the file.
    pub path: PathBuf,
    /// The SHA-256 of the file's bytes, in hexadecimal.
    pub digest: String,
    /// The desired shape. Its generation is 1; the driver assigns the real one.
    pub shape: ClusterShape,
    /// The providers that groups can use, by name.
    pub providers: BTreeMap<ProviderName, ProviderDecl>,
    /// The address on which the driver accepts agent connections.
    pub agents: AgentListenConfig,
    /// Whether changes to the file need confirmation.
    pub confirm: Confirm,
    /// The maximum number of concurrent effects.
    pub parallelism: u32,
}

/// What an edit of the config file does to live edits, such as `levelhead scale`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum OnEdit {
    /// Only the values that the edit changes are reset.
    Merge,
    /// All live edits are reset.
    Reset,
}

/// A valid config file, with the inputs that it turned out to need.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Resolved {
    /// The content. Its digest also covers the overlays and the variables that were used.
    pub loaded: Loaded,
    /// The entries of [`Inputs::variables`] that were used. A credential's value is replaced by a
    /// marker, so the map is safe to store, and loading with it gives the same result.
    pub variables: BTreeMap<String, String>,
    /// Every file that was read: the config file, its overlays and all env files.
    pub files: Vec<PathBuf>,
    /// The value of `on_edit`.
    pub on_edit: OnEdit,
    /// True if the file sets `confirm`. Without the key, it depends on the driver whether a save is applied.
    #[doc(hidden)]
    pub has_confirm: bool,
    /// The `[store]` table.
    pub store: StoreConfig,
    /// The problems that leave the file valid, such as a literal credential.
    pub warnings: Vec<ProblemView>,
    /// The problems that leave the file valid, but refuse a deploy that they would harm.
    #[doc(hidden)]
    pub hazards: Vec<ProblemView>,
    /// The mounts that expose a server's keys, and unsafe modes. The file must not be deployed, but
    /// stays valid so that its run can be inspected, backed up and taken down.
    #[doc(hidden)]
    pub exposures: Option<Box<Problems>>,
    /// The `shape.build` of each group that has one.
    #[doc(hidden)]
    pub builds: BTreeMap<GroupId, Build>,
    /// The `watch` of each group that has the key.
    #[doc(hidden)]
    pub watches: BTreeMap<GroupId, Vec<String>>,
    /// The `sync` of each group that has the key.
    #[doc(hidden)]
    pub syncs: BTreeMap<GroupId, Vec<SyncRule>>,
    /// The files of secrets and keys.
    #[doc(hidden)]
    pub private_files: Vec<PathBuf>,
    /// The `[driver]` table.
    #[doc(hidden)]
    pub driver: DriverHost,
}

/// The keys that only commands use.
struct ClientKeys {
    builds: BTreeMap<GroupId, Build>,
    watches: BTreeMap<GroupId, Vec<String>>,
    syncs: BTreeMap<GroupId, Vec<SyncRule>>,
}

/// Reads and validates a config file, with the variables of this process.
///
/// # Errors
///
/// Fails if the file cannot be read or is invalid. The error lists every problem found.
pub fn load(path: &Path, registry: &ProviderRegistry) -> Result<Loaded, ConfigError> {
    check(&source::read(path)?, registry)
}

/// Validates a config file that is already in memory.
///
/// # Errors
///
/// Fails if the content is invalid. The error lists every problem found.
pub fn check(source: &Source, registry: &ProviderRegistry) -> Result<Loaded, ConfigError> {
    resolve(source, &Inputs::from_environment(), registry).map(|resolved| resolved.loaded)
}

/// Validates a config file together with its overlays and variables.
///
/// # Errors
///
/// Fails if an input cannot be read or the result is invalid. The error lists every problem found.
pub fn resolve(
    source: &Source,
    inputs: &Inputs,
    registry: &ProviderRegistry,
) -> Result<Resolved, ConfigError> {
    if let Some(delivered) = Delivered::beside(&source.path)? {
        return Ok(delivered.into_resolved(&source.path));
    }
    let texts = Texts::read(source, inputs)?;
    let document = Document::new(&texts);
    validate(&texts, &document, source, inputs, registry).map(|(resolved, _)| resolved)
}

/// Validates a document that was made from `texts`. Also returns the tree as it was accepted.
pub(super) fn validate<'d>(
    texts: &Texts<'_>,
    document: &'d Document<'_>,
    source: &Source,
    inputs: &Inputs,
    registry: &ProviderRegistry,
) -> Result<(Resolved, DeTable<'d>), ConfigError> {
    let version = document.version;
    let ((loaded, on_edit, store, host), tree, mut out) = document.read(|tree, out| {
        let root = Section::root(tree, out);
        let loaded = root_settings(&root, version, source, inputs, registry, out);
        let (on_edit, store) =
            (on_edit(&root, version, out), store::read(&root, &source.path, out));
        let host = driver_host::read(&root, &store, out);
        let has_key = loaded.as_ref().is_some_and(|(loaded, _)| {
            has_private_key(loaded, registry)
                || (host.host.is_some() && orders_certificates(loaded))
        });
        store::require_key(&root, has_key, out);
        (loaded, on_edit, store, host)
    });
    let files = texts.files.clone();
    match loaded {
        Some((mut loaded, ClientKeys { builds, watches, syncs }))
            if out.is_empty() && document.syntax.is_empty() =>
        {
            let root = Section::root(&tree, &mut Report::default());
            let mut refused = host_mounts::check(&root, &loaded, &host, registry, &mut out);
            driver_sections::run::settings::check_unsafe_modes(&root, &mut refused);
            let exposures = (!refused.is_empty())
                .then(|| Box::new(Problems::new(files.clone(), refused, Vec::new())));

            let places = Problems::new(files.clone(), Report::default(), Vec::new());
            let hazards = crate::findings::attach(
                &mut loaded.shape,
                &places,
                inputs.is_development,
                &mut out,
            );

            let owner = document.owner.clone();
            let mut wiring = document.wiring();
            if let Some(owner) = owner.as_ref().filter(|owner| !owner.run.overriding.is_empty()) {
                loaded.shape = wiring.overridden(&loaded.shape, owner);
            }
            Ok((
                Resolved {
                    loaded: Loaded { digest: document.digest(), ..loaded },
                    variables: document.variables(),
                    files: document.files(),
                    has_confirm: root.text("confirm", &mut Report::default()).is_some(),
                    builds,
                    watches,
                    syncs,
                    private_files: super::private_files::of(&tree, base_dir(source)),
                    driver: DriverHost {
                        env_files: document.env_files(),
                        wiring,
                        owner,
                        ..host.with_inputs(&tree, base_dir(source))
                    },
                    on_edit,
                    store,
                    exposures,
                    hazards,
                    warnings: Problems::new(files, out.into_warnings(), Vec::new()).views(),
                },
                tree,
            ))
        }
        Some(_) | None => Err(Problems::new(files, out, document.syntax.clone()).into()),
    }
}

/// Returns the run's name and UUID even if the rest of the file is invalid. They are enough to
/// inspect the run.
pub fn identify(source: &Source) -> Option<(RunName, Uuid)> {
    let (run, uuid) = identify_with(source, &Inputs::from_environment())?;
    Some((run, uuid?))
}

/// Like [`identify`], with overlays and variables. The UUID is `None` if the file leaves it to
/// [`Inputs::uuid`].
pub fn identify_with(source: &Source, inputs: &Inputs) -> Option<(RunName, Option<Uuid>)> {
    if let Some(Delivered { shape, .. }) = Delivered::beside(&source.path).ok()? {
        return Some((shape.run, Some(shape.uuid)));
    }
    let texts = Texts::read(source, inputs).ok()?;
    let (document, mut ignored) = (Document::new(&texts), Report::default());
    let root = Section::root(&document.root, &mut ignored);
    let is_optional = document.version == FileVersion::V2;
    let uuid = match root.raw("uuid") {
        None if is_optional => None,
        Some(_) | None => Some(uuid(&root, &mut ignored)?),
    };
    Some((run(&root, &mut ignored)?, uuid))
}

fn root_settings(
    root: &Section<'_>,
    version: FileVersion,
    source: &Source,
    inputs: &Inputs,
    registry: &ProviderRegistry,
    out: &mut Report,
) -> Option<(Loaded, ClientKeys)> {
    let run = run(root, out);
    let (uuid, is_supplied) = identity(root, version, inputs, run.is_some(), out);
    let confirm = confirm(root, out);
    let parallelism = driver_sections::run::limits::parallelism(root, out);
    let agents = agent::read(root, out);
    let mut providers = provider::read(root, version, registry, out);
    driver_sections::run::retention::limit_output(root, &mut providers, registry);
    let mut parsed = group::read(root, version, &providers, out);
    if is_supplied {
        defaults::require_uuid(root, &providers, registry, out);
    }
    let initial = driver_sections::autoscale::read(&mut parsed, out);
    let builds = build::read(&mut parsed, &providers, out);
    let keys = ClientKeys {
        builds,
        watches: driver_sections::boot::watch::read(&parsed, out),
        syncs: driver_sections::boot::sync::read(&parsed, out),
    };
    driver_sections::boot::source::apply(&mut parsed, &providers, out);
    defaults::workdirs(version, &providers, &mut parsed);
    defaults::boot_times(&providers, registry, &mut parsed);
    let file = Declarations { root, version, providers: &providers, base_dir: base_dir(source) };
    let mut resources = resources::read(&file, &mut parsed, out);
    defaults::stop_graces(&mut parsed);
    driver_sections::job::read(&mut parsed, (&providers, registry), &mut resources, out);
    driver_sections::provider_settings::pass_to_clusters(&file, &mut parsed, &mut resources);
    driver_sections::autoscale::check(&parsed, &resources, &providers, out);
    driver_sections::boot::files::apply(base_dir(source), &mut parsed, out);
    if inputs.is_development {
        super::development::apply(root, &mut parsed, &mut resources);
    } else {
        defaults::outage_deadlines(&providers, &mut parsed);
    }
    let is_cluster = |name: &ProviderName| {
        let factory = providers.valid.get(name).and_then(|decl| registry.get(&decl.kind));
        factory.is_some_and(|factory| factory.is_platform())
    };
    let mut origin = super::declared::origin(root, version, &parsed, is_cluster, out);
    origin.clusters.extend(providers.valid.keys().filter(|name| is_cluster(name)).cloned());
    origin.defaults = defaults::by_provider(&file, registry, &parsed, &resources, out);
    let placement = placement::pools::read(root, &parsed, &providers, registry, out);
    let (settings, groups): (Vec<_>, Vec<_>) =
        parsed.into_iter().map(|p| ((p.group.group.clone(), p.settings), p.group)).unzip();
    capacity::check(root, providers.capacities(), &groups, &placement, out);
    provider_errors::check(root, &groups, &providers, registry, &agents, out);
    let guardrails = guardrail::read(root, &groups, out);
    let mut run_settings =
        driver_sections::run::settings::read(root, parallelism, (&providers, registry), out);
    run_settings.ingress =
        driver_sections::resources::services::ingress::read(&file, &resources, out);
    run_settings.placement = placement;
    let shape = ClusterShape::new(run?, uuid?, Generation::new(1), groups);
    let shape = shape.map(|shape| shape.with_run_settings(run_settings));
    let set = |shape: ClusterShape, (group, settings)| shape.with_settings(&group, settings);
    let declare = |shape: ClusterShape, (name, spec)| shape.with_resource(name, spec);
    let shape = shape.map(|shape| settings.into_iter().fold(shape.guarded(guardrails), set));
    let shape = shape.map(|shape| resources.into_iter().fold(shape.with_origin(origin), declare));
    if let Ok(shape) = &shape {
        let support = ProviderSupport::new(&providers.valid, registry);
        check_fit(root, shape, &support, agents.is_loopback(), out);
        if out.is_empty() {
            crate::validate::ignored_keys::check(root, shape, &providers, out);
            crate::validate::unpriced::check(root, shape, (&providers, registry), out);
        }
    }
    match shape.map(|shape| initial.apply(shape)) {
        Ok(shape) => {
            let (path, digest) = (source.path.clone(), source.digest.clone());
            let providers = providers.into_used(&shape);
            let parallelism = parallelism.unwrap_or(limits::PARALLELISM_DEFAULT);
            Some((Loaded { path, digest, shape, providers, agents, confirm, parallelism }, keys))
        }
        Err(error) => {
            // Every known cause has already been reported at its own location. This is a fallback
            // for new ones.
            if out.is_empty() {
                let hint = "declare fewer nodes or groups";
                out.push(Diagnostic::new(root.span.clone(), error.to_string()).hint(hint));
            }
            None
        }
    }
}

/// Reports the groups whose ports or volumes clash, or that a provider of theirs cannot run.
fn check_fit(
    root: &Section<'_>,
    shape: &ClusterShape,
    support: &ProviderSupport,
    agents_on_loopback: bool,
    out: &mut Report,
) {
    provider_errors::report(root, claims::conflicts(shape, support, |it| shape.claims_of(it)), out);
    provider_errors::report(root, support.overflow_problems(shape, agents_on_loopback), out);
    if let Some([one, other]) = claims::out_of_reach(shape)
        && let Some(providers) = root.raw("provider")
    {
        let message = format!(
            "`service_names` works within one host, but `{}` and `{}` may run on two",
            one.group, other.group
        );
        let hint = "give them the same `placement.require.host`, or use `{service:NAME}` in place of their names";
        out.warn(Diagnostic::new(providers.span(), message).hint(hint));
    }
}

/// The run's UUID, and whether the caller supplied it.
fn identity(
    root: &Section<'_>,
    version: FileVersion,
    inputs: &Inputs,
    has_name: bool,
    out: &mut Report,
) -> (Option<Uuid>, bool) {
    let supplied = inputs.uuid.filter(|_| version == FileVersion::V2 && root.raw("uuid").is_none());
    // A caller cannot supply a UUID without the run's name, which is then the one problem.
    let is_moot = !has_name && version == FileVersion::V2 && root.raw("uuid").is_none();
    let uuid = if is_moot { None } else { supplied.or_else(|| uuid(root, out)) };
    (uuid, supplied.is_some())
}

fn base_dir(source: &Source) -> &Path {
    source.path.parent().unwrap_or(Path::new(""))
}

/// True if the run has a key for its agents, or a provider that creates one.
fn has_private_key(loaded: &Loaded, registry: &ProviderRegistry) -> bool {
    let mut factories = loaded.providers.values().filter_map(|decl| registry.get(&decl.kind));
    factories.any(|factory| factory.keeps_private_key())
        || loaded.shape.groups().any(|group| group.spec.join == JoinMode::Agent)
}

fn orders_certificates(loaded: &Loaded) -> bool {
    let mut routes = loaded.shape.services().filter_map(|(_, service)| service.http.as_ref());
    routes.any(|http| {
        http.tls == Tls::Automatic && !http.names().all(|name| HttpRoute::is_local(name))
    })
}

fn run(root: &Section<'_>, out: &mut Report) -> Option<RunName> {
    root.require("run", "add a name for the run, such as `run = \"local\"`", out);
    let text = root.text("run", out)?;
    match text.value.parse() {
        Ok(run) => Some(run),
        Err(error) => {
            let error: reconciler_core::id::IdError = error;
            let hint =
                "use up to 63 letters, digits, hyphens and underscores, starting with a letter";
            out.push(Diagnostic::new(text.span, error.to_string()).hint(hint));
            None
        }
    }
}

fn uuid(root: &Section<'_>, out: &mut Report) -> Option<Uuid> {
    let hint = "generate one with `levelhead init --uuid`";
    root.require("uuid", &format!("every run needs a unique ID; {hint}"), out);
    let text = root.text("uuid", out)?;
    match text.value.parse::<Uuid>() {
        Ok(uuid) if uuid.as_bytes().iter().any(|byte| *byte != 0) => Some(uuid),
        Ok(_) => {
            let message = "the UUID must not be all zeros";
            out.push(Diagnostic::new(text.span, message).hint(hint));
            None
        }
        Err(error) => {
            out.push(Diagnostic::new(text.span, error.to_string()).hint(hint));
            None
        }
    }
}

fn confirm(root: &Section<'_>, out: &mut Report) -> Confirm {
    let Some(text) = root.text("confirm", out) else { return Confirm::default() };
    match text.value {
        "auto" => Confirm::Auto,
        "manual" => Confirm::Manual,
        other => {
            let message = format!("unknown value `{other}` for `confirm`");
            let hint =
                "use \"auto\" to apply file changes immediately, or \"manual\" to confirm each";
            out.push(Diagnostic::new(text.span, message).hint(hint));
            Confirm::default()
        }
    }
}

fn on_edit(root: &Section<'_>, version: FileVersion, out: &mut Report) -> OnEdit {
    let default = if version == FileVersion::V1 { OnEdit::Reset } else { OnEdit::Merge };
    let Some(text) = root.text("on_edit", out) else { return default };
    match text.value {
        "merge" => OnEdit::Merge,
        "reset" => OnEdit::Reset,
        other => {
            let message = format!("unknown value `{other}` for `on_edit`");
            let hint =
                "use \"merge\" to keep live edits that the file does not change, or \"reset\"";
            out.push(Diagnostic::new(text.span, message).hint(hint));
            default
        }
    }
}
