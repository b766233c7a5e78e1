//! The keys that only jobs have, such as `outputs`, and `together`.

use std::path::{Component, Path};

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::{Section, wrong_type},
};
use reconciler_core::{
    desired::{
        Amount, GroupKind, NetworkAttachment, NetworkSpec, NodeSpec, ResourceSpec, UpdateMode,
    },
    id::{PlanHash, ProviderName, ResourceName},
    job::Outputs,
    time::Millis,
};

use super::{parsed_group::ParsedGroup, provider::Providers, registry::ProviderRegistry};

/// The most nodes of a group with `together`. Each waiting node looks at all the others.
const TOGETHER_MAX: u32 = 1_024;
/// The most trials of a job with `at_once`. A plan decides each waiting one in every round.
pub(super) const TRIALS_MAX: u32 = 1_024;
const FILE_EXTENSIONS: [&str; 18] = [
    "bin",
    "csv",
    "gguf",
    "gz",
    "h5",
    "json",
    "jsonl",
    "keras",
    "log",
    "npy",
    "npz",
    "onnx",
    "pkl",
    "pt",
    "pth",
    "safetensors",
    "tar",
    "txt",
];

type Resources = Vec<(ResourceName, ResourceSpec)>;

pub fn read(
    groups: &mut [ParsedGroup<'_>],
    (providers, registry): (&Providers, &ProviderRegistry),
    resources: &mut Resources,
    out: &mut Report,
) {
    for parsed in groups {
        let group = parsed.section.clone();
        for key in ["outputs", "release_after", "idle_limit", "at_once", "matrix", "inputs"]
            .into_iter()
            .filter(|_| parsed.group.policy.kind != GroupKind::Job)
        {
            refuse(&group, key, "is only for jobs", "add `kind = \"job\"` to this group", out);
        }
        parsed.settings.job.release_after = group.lifetime("release_after", out).map(|it| it.value);
        parsed.settings.job.idle_limit = group.period("idle_limit", out);
        parsed.settings.job.outputs = outputs(&group, out);
        if parsed.settings.job.outputs.is_some() {
            check_outputs(parsed, providers, registry, out);
            one_attempt_at_a_time(parsed, "outputs", out);
        } else if needs_default_outputs(parsed, providers, registry) {
            parsed.settings.job.outputs = Some(Outputs::default());
            never_surge(parsed);
        }
        allow_retries(parsed);
        super::experiment::matrix(parsed, out);
        super::experiment::inputs(parsed, out);
        at_once(parsed, providers, registry, out);
        let Some(value) = group.raw("together") else { continue };
        // A variable gives text.
        match value.get_ref().as_bool().or_else(|| value.get_ref().as_str()?.parse().ok()) {
            Some(true) => together(parsed, providers, resources, out),
            Some(false) => {}
            None => out.push(wrong_type(value, "true or false")),
        }
    }
}

pub(super) fn refuse(table: &Section<'_>, key: &str, message: &str, hint: &str, out: &mut Report) {
    if let Some(value) = table.raw(key) {
        out.push(Diagnostic::new(value.span(), format!("`{key}` {message}")).hint(hint));
    }
}

fn outputs(group: &Section<'_>, out: &mut Report) -> Option<Outputs> {
    let mut outputs = Outputs::default();
    let from = if group.raw("outputs")?.get_ref().is_str() {
        group.text("outputs", out)?
    } else {
        let table = group.sub("outputs", &keys::OUTPUTS, out);
        outputs.every = table.period("every", out);
        if outputs.every.is_some_and(|every| every < Millis::from_secs(1)) {
            refuse(&table, "every", "is too short", "use at least \"1s\"", out);
        }
        outputs.keep = table.whole("keep", 1..=100, out).map(|keep| keep.value);
        outputs.mirror = table.flag("mirror", out);
        outputs.shared = table.flag("shared", out);
        if outputs.shared && !group.flag("together", &mut Report::default()) {
            let hint = "add `together = true` to this group; independent trials must not see each other's files";
            refuse(&table, "shared", "needs `together`", hint, out);
        }
        if let Some(to) = table.text("to", out) {
            to.value.clone_into(&mut outputs.to);
        }
        let Some(from) = table.text("from", out) else { return Some(outputs) };
        from
    };
    let written = Path::new(from.value);
    let parts = written.strip_prefix("{data}").unwrap_or(written).components();
    let path: std::path::PathBuf = parts.filter(|part| *part != Component::CurDir).collect();
    if path.starts_with("~") || !path.components().all(|part| matches!(part, Component::Normal(_)))
    {
        let hint = "let the job write to {data}/out, and set `from = \"out\"`";
        out.push(Diagnostic::new(from.span, "the outputs must be in {data}").hint(hint));
    } else if let Some(what) = no_folder(&path) {
        let folder = path.ancestors().find(|folder| no_folder(folder).is_none());
        let folder =
            folder.filter(|folder| folder.file_name().is_some()).unwrap_or(Path::new("out"));
        let folder = folder.display();
        let hint = format!("let the job write to {{data}}/{folder}, and set `from = \"{folder}\"`");
        let message = format!("`from` takes a folder, and this looks like {what}");
        out.push(Diagnostic::new(from.span, message).hint(hint));
    }
    Some(Outputs { from: path.to_string_lossy().into_owned(), ..outputs })
}

/// The folder is created before the job starts. A pattern would then fetch nothing, and a file could not be written.
fn no_folder(path: &Path) -> Option<&'static str> {
    if path.to_string_lossy().contains(['*', '?']) {
        return Some("a pattern");
    }
    let extension = path.extension()?;
    FILE_EXTENSIONS.iter().any(|known| extension == *known).then_some("a file")
}

/// `restart.when = "failure"` asks for the default number of attempts. A job that resumes has them anyway.
fn allow_retries(parsed: &mut ParsedGroup<'_>) {
    let restart = parsed.table(&["policy", "restart"]);
    let is_asked = restart.raw("when").and_then(|when| when.get_ref().as_str()) == Some("failure")
        && restart.raw("attempts").is_none();
    let resumes = parsed.settings.job.outputs.as_ref().is_some_and(|outputs| outputs.resumes(None));

    if parsed.group.policy.kind == GroupKind::Job && is_asked && !resumes {
        parsed.settings.limit_attempts = true;
    }
}

/// True for a job whose `{data}` would go with a rented machine, and can be fetched wherever it runs.
fn needs_default_outputs(
    parsed: &ParsedGroup<'_>,
    providers: &Providers,
    registry: &ProviderRegistry,
) -> bool {
    let names = &parsed.rules.providers;
    parsed.group.policy.kind == GroupKind::Job
        && names.iter().any(|name| rents(name, providers, registry))
        && !names.iter().any(|name| lacks_files(name, providers, registry))
        && !lacks_data(&parsed.group.spec, providers)
}

fn rents(name: &ProviderName, providers: &Providers, registry: &ProviderRegistry) -> bool {
    let Some(provider) = providers.valid.get(name) else { return false };
    registry.get(&provider.kind).is_some_and(|factory| factory.rents_machines(&provider.options))
}

/// True if the provider gives no access to the files of a job that has ended.
fn lacks_files(name: &ProviderName, providers: &Providers, registry: &ProviderRegistry) -> bool {
    let Some(provider) = providers.valid.get(name) else { return false };
    let Some(factory) = registry.get(&provider.kind) else { return false };

    let options = &provider.options;
    let is_elsewhere = factory.loses_data_with_lease(options) || factory.rents_machines(options);
    is_elsewhere && !factory.runs_on_hosts(options)
}

fn lacks_data(spec: &NodeSpec, providers: &Providers) -> bool {
    providers.is_container(spec) && !spec.boot.uses_data()
}

fn check_outputs(
    parsed: &ParsedGroup<'_>,
    providers: &Providers,
    registry: &ProviderRegistry,
    out: &mut Report,
) {
    let (group, spec) = (&parsed.section, &parsed.group.spec);
    if lacks_data(spec, providers) {
        let hint = "pass it to the program, as in `--out {data}/out`";
        return refuse(
            group,
            "outputs",
            "needs {data}, which a container has only if `boot` uses it",
            hint,
            out,
        );
    }
    let mut names = parsed.rules.providers.iter();
    if let Some(name) = names.find(|name| lacks_files(name, providers, registry)) {
        let message = format!(
            "cannot be fetched on provider `{name}`, which has no files once a job has ended"
        );
        refuse(group, "outputs", &message, "write the results to a volume, or upload them", out);
    }
}

fn at_once(
    parsed: &mut ParsedGroup<'_>,
    providers: &Providers,
    registry: &ProviderRegistry,
    out: &mut Report,
) {
    let group = parsed.section.clone();
    let Some(limit) = group.whole("at_once", 1..=u32::MAX, out) else { return };
    parsed.settings.job.at_once = Some(limit.value);
    one_attempt_at_a_time(parsed, "at_once", out);
    if parsed.group.count > TRIALS_MAX {
        refuse(
            &group,
            "count",
            "is too high for `at_once`",
            &format!("use at most {TRIALS_MAX}"),
            out,
        );
    }
    if group.flag("together", &mut Report::default()) {
        let hint =
            "remove one: `at_once` is for independent trials, and `together` for the ranks of one";
        refuse(&group, "at_once", "cannot be combined with `together`", hint, out);
    }
    let terms = &parsed.settings.job;
    if terms.outputs.is_none()
        && terms.release_after.is_none()
        && parsed.rules.providers.iter().any(|name| rents(name, providers, registry))
    {
        let message = "would wait for ever, because a finished trial keeps its rented machine";
        let hint = "let the trials upload their results, and add `release_after`";
        refuse(&group, "at_once", message, hint, out);
    }
}

pub(super) fn one_attempt_at_a_time(parsed: &mut ParsedGroup<'_>, key: &str, out: &mut Report) {
    if parsed.group.policy.update.surge(parsed.group.count) > 0 {
        let message = format!("cannot be combined with `{key}`");
        refuse(&parsed.table(&["policy", "update"]), "max_surge", &message, "remove it", out);
    }
    never_surge(parsed);
}

fn never_surge(parsed: &mut ParsedGroup<'_>) {
    parsed.may_surge = false;
    let update = &mut parsed.policy_mut().update;
    update.max_surge = Amount::Nodes(0);
    if update.max_unavailable == Amount::Nodes(0) {
        update.max_unavailable = Amount::Nodes(1);
    }
}

fn together(
    parsed: &mut ParsedGroup<'_>,
    providers: &Providers,
    resources: &mut Resources,
    out: &mut Report,
) {
    let (group, spec) = (parsed.section.clone(), std::sync::Arc::clone(&parsed.group.spec));
    if parsed.rules.providers.len() > 1 {
        let hint = "name one provider, because the nodes must reach each other directly";
        refuse(&group, "together", "cannot span providers", hint, out);
    }
    if parsed.group.count > TOGETHER_MAX {
        refuse(
            &group,
            "count",
            "is too high for `together`",
            &format!("use at most {TOGETHER_MAX}"),
            out,
        );
    }
    let is_on_host = spec.container().network_mode.as_deref() == Some("host");
    let is_named =
        !providers.runs_on_hosts(&spec.provider) && !spec.network_attachments().is_empty();
    if providers.is_container(&spec) && !is_on_host && !is_named {
        let hint = "add `boot.networks = [\"host\"]` to this group";
        refuse(
            &group,
            "together",
            "needs containers that reach each other on all ports",
            hint,
            out,
        );
    }
    let (update, hint) =
        (parsed.table(&["policy", "update"]), "remove it; all nodes are replaced at once");
    let is_rolling = parsed.group.policy.update.mode != UpdateMode::Recreate;
    for (table, key) in [(&update, "canary"), (&group, "autoscale")]
        .into_iter()
        .chain(is_rolling.then_some((&update, "mode")))
    {
        refuse(table, key, "cannot be combined with `together`", hint, out);
    }
    one_attempt_at_a_time(parsed, "together", out);
    parsed.policy_mut().update.mode = UpdateMode::Recreate;
    parsed.edit_spec(NodeSpec::together);
    // Its machines are behind separate NATs, unless they have a private network.
    if providers.valid.get(&spec.provider).is_some_and(|it| it.kind == "vast") {
        let name = parsed.group.group.as_str();
        let names = [name.to_owned(), PlanHash::of(name.as_bytes()).short()]
            .map(|it| format!("peers-{it}"));
        let mut names = names.iter().filter_map(|name| name.parse::<ResourceName>().ok());
        if let Some(name) = names.find(|name| resources.iter().all(|(taken, _)| taken != name)) {
            parsed.edit_spec(|spec| {
                spec.with_network_attachments(&[NetworkAttachment::new(name.clone())])
            });
            resources.push((name, ResourceSpec::Network(NetworkSpec::new(spec.provider.clone()))));
        }
    }
}
