//! Turns the problems that providers find with their groups into diagnostics.

use driver_sections::{ProviderRegistry, provider::Providers};
use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::Section,
};
use executor_plugin::OptionProblem;
use reconciler_core::desired::RunNodeGroupSpec;

use super::provider_support::ProviderSupport;
use crate::agent::AgentListenConfig;

impl AgentListenConfig {
    /// True if agents connect to a loopback address.
    pub(crate) fn is_loopback(&self) -> bool {
        self.address.is_none() && self.listen.ip().is_loopback()
    }
}

/// Validates each group with the factory of its provider.
pub(crate) fn check(
    root: &Section<'_>,
    groups: &[RunNodeGroupSpec],
    providers: &Providers,
    registry: &ProviderRegistry,
    agents: &AgentListenConfig,
    out: &mut Report,
) {
    let loopback = agents.is_loopback();
    report(root, ProviderSupport::new(&providers.valid, registry).problems(groups, loopback), out);
}

/// Reports each problem at its key in its group.
pub(crate) fn report(
    root: &Section<'_>,
    problems: Vec<(&RunNodeGroupSpec, OptionProblem)>,
    out: &mut Report,
) {
    for (group, problem) in problems {
        // These tables were read before, so their errors are already reported.
        let mut ignored = Report::default();
        let all = root.sub_free("group", "of groups", &mut ignored);
        let section =
            all.raw(group.group.as_str()).map(|at| Section::free(at, "for a group", &mut ignored));
        let span = section.and_then(|section| {
            let (table, key) = problem.key.split_once('.').unwrap_or((&problem.key, ""));
            let value = section.raw(table).or_else(|| section.raw("providers"))?;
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
