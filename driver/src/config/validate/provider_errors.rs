//! Refuses groups of which their provider says that they cannot work as both are declared.

use reconciler_core::desired::RunNodeGroupSpec;

use super::provider_support::Fit;
use crate::{
    config::sections::agent::AgentListenConfig,
    config::{
        diagnostics::diagnostic::{Diagnostic, Report},
        parse::reader::Section,
        registry::ProviderRegistry,
        sections::provider::Providers,
    },
};

/// Asks the factory of each group's provider.
pub(crate) fn check(
    root: &Section<'_>,
    groups: &[RunNodeGroupSpec],
    providers: &Providers,
    catalogue: &ProviderRegistry,
    agents: &AgentListenConfig,
    out: &mut Report,
) {
    let loopback = agents.address.is_none() && agents.listen.ip().is_loopback();
    for (group, problem) in Fit::new(&providers.sound, catalogue).problems(groups, loopback) {
        // The sections were read before; what is wrong with them was said then.
        let mut said = Report::default();
        let all = root.sub_free("group", "groups by name", &mut said);
        let section =
            all.raw(group.group.as_str()).map(|at| Section::free(at, "a group", &mut said));
        let span = section.and_then(|section| {
            let (table, key) = problem.key.split_once('.').unwrap_or((&problem.key, ""));
            let value = section.raw(table)?;
            Some(value.get_ref().get(key).unwrap_or(value).span())
        });
        let message = format!("group `{}`: {}", group.group, problem.message);
        let found = Diagnostic::new(span.unwrap_or_else(|| root.span.clone()), message);
        out.push(match problem.hint {
            Some(hint) => found.hint(hint),
            None => found,
        });
    }
}
