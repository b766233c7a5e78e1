//! Reports a `budget.max_total` that may never be reached, because a provider has no price.

use driver_sections::{ProviderRegistry, provider::Providers};
use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::Section,
};
use reconciler_core::{desired::ClusterShape, hazard::Hazard};

pub(crate) fn check(
    root: &Section<'_>,
    shape: &ClusterShape,
    (providers, registry): (&Providers, &ProviderRegistry),
    out: &mut Report,
) {
    let Some(limit) = root.raw("budget").and_then(|budget| budget.get_ref().get("max_total"))
    else {
        return;
    };

    for group in shape.groups() {
        for name in shape.placement().providers_of(&group.group, &group.spec) {
            let Some(decl) = providers.valid.get(name) else { continue };
            let Some(factory) = registry.get(&decl.kind) else { continue };
            if factory.rents_machines(&decl.options)
                && factory.max_price(&decl.options, &group.spec).is_none()
            {
                let message = format!(
                    "`max_total` does not count the machines of `{name}` that report no price"
                );
                let hint =
                    format!("set `max_price` in [provider.{name}], to 0 if its machines are free");
                let problem = Diagnostic::new(limit.span(), message).hint(hint);
                out.refuse_group(&group.group, Hazard::UnpricedBudget, problem);
            }
        }
    }
}
