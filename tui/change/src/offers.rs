//! Searches for machines to rent, and warns about a plan that would find none.

use std::collections::BTreeSet;

use driver_protocol::Plan;
use executor_plugin::{ProviderEnv, offer::Offer};
use reconciler_core::{
    desired::NodeSpec,
    effect::CommandKind,
    id::{GroupId, ProviderName},
    redact::Redacted,
    tree::CollectTree as _,
};
use tui_session::{context::Context, output::print, remote_command};

/// `None` if `provider` rents nothing, or is not in the file.
pub async fn search(
    context: &Context,
    provider: &ProviderName,
    spec: &NodeSpec,
) -> Option<Result<Vec<Offer>, Redacted>> {
    let declared = context.loaded.providers.get(provider)?;
    let base_dir = context.base_dir();
    let secrets = remote_command::secrets(&base_dir);
    let env = ProviderEnv { state_dir: context.paths.provider(provider), secrets, base_dir };
    Some(context.catalogue.get(&declared.kind)?.offers(&declared.options, &env, spec)?.await)
}

/// Names the groups for which `plan` rents machines that nobody offers at present.
pub(crate) async fn warn_if_none(context: &Context, plan: &Plan) {
    let creates = plan.steps.iter().filter(|step| step.action == CommandKind::CreateLease.as_str());
    let names: BTreeSet<&GroupId> = creates.map(|step| &step.slot.group).collect_tree();
    for group in names.into_iter().filter_map(|name| context.loaded.shape.group(name)) {
        let name = &group.group;
        let providers = context.loaded.shape.placement().providers_of(name, &group.spec);
        // With several providers, the nodes may go to another one.
        let [provider] = providers else { continue };
        match search(context, provider, &group.spec).await {
            Some(Ok(offers)) if offers.iter().all(|offer| offer.avoided.is_some()) => {
                print::note(format!(
                    "warning: no offer matches group `{name}`, so its nodes would wait; see `{}`",
                    context.command(&format!("offers {name}"))
                ));
            }
            Some(Err(why)) => {
                print::note(format!("warning: cannot check the offers for group `{name}`: {why}"));
            }
            Some(Ok(_)) | None => {}
        }
    }
}
