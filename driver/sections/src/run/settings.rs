//! Collects the settings of the whole run from their tables.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::Section,
};
use reconciler_core::{desired::RunSettings, tree::CollectTree as _};

use super::{budget, limits};
use crate::{provider::Providers, registry::ProviderRegistry};

/// `parallelism` is the value of the top-level key.
pub fn read(
    root: &Section<'_>,
    parallelism: Option<u32>,
    providers: (&Providers, &ProviderRegistry),
    out: &mut Report,
) -> RunSettings {
    let mut settings = RunSettings::default();
    settings.limits = limits::read(root, parallelism, providers, out);
    settings.backups = crate::resources::volumes::backup::read(root, out);
    settings.budget = budget::read(root, out);
    settings.supply = super::supply::read(root, out);
    settings.maintenance = super::maintenance::read(root, out);
    settings.notify = super::notify::read(root, out);
    settings.restart_budget = budget::restarts::read(root, out);
    settings.retention = super::retention::read(root, out);
    settings.replace_after = super::replace_after::read(root, providers, out);
    settings.rented = (providers.0.valid.iter())
        .filter(|(_, decl)| {
            providers.1.get(&decl.kind).is_some_and(|factory| {
                factory.runs_on_hosts(&decl.options) && factory.sites(&decl.options).is_empty()
            })
        })
        .map(|(name, _)| name.clone())
        .collect_tree();
    let deploy = root.sub("deploy", &keys::DEPLOY, out);
    settings.atomic_off = deploy.raw("atomic").is_some() && !deploy.flag("atomic", out);
    deploy.flag("strict", out);
    deploy.flag("keep_databases", out);
    if let Some(word) = deploy.text("env", out)
        && !["server", "checkout"].contains(&word.value)
    {
        let message = format!("unknown value `{}` for `deploy.env`", word.value);
        out.push(Diagnostic::new(word.span, message).hint("remove the key"));
    }
    settings.destroy_orphans_after = super::orphans::destroy_after(root, out);
    settings
}

/// Reports the values in `[deploy]` that ask for an unsafe mode. Their file may not be deployed, but
/// stays valid, so that its run can be inspected, rolled back and taken down.
pub fn check_unsafe_modes(root: &Section<'_>, refused: &mut Report) {
    // `read` has reported the values of the wrong type.
    let quiet = &mut Report::default();
    let deploy = root.sub_free("deploy", "", quiet);

    if let Some(value) = deploy.raw("strict")
        && !deploy.flag("strict", quiet)
    {
        let hint = "remove the key; to override one check, pass `--allow newer-release` or `--allow borrowed-secrets` to `up`";
        refused
            .push(Diagnostic::new(value.span(), "`deploy.strict` cannot be turned off").hint(hint));
    }

    if let Some(value) = deploy.raw("keep_databases")
        && !deploy.flag("keep_databases", quiet)
    {
        let message = "`deploy.keep_databases` cannot be turned off";
        let hint =
            "remove the key, and list in `boot.scratch` the files that a deploy may leave behind";
        refused.push(Diagnostic::new(value.span(), message).hint(hint));
    }

    if let Some(word) = deploy.text("env", quiet).filter(|word| word.value == "checkout") {
        let hint = "remove the key, and change variables with `levelhead env set`";
        let message = "env files cannot change the variables of a deployed run on a server";
        refused.push(Diagnostic::new(word.span, message).hint(hint));
    }
}
