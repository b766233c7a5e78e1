//! Prints output that a provider stores, such as a container's log.

use std::{collections::BTreeMap, sync::Arc};

use driver::config::ProviderDecl;
use executor::{
    plugin::{OutputRequest, ProviderEnv, ProviderFactory},
    secret::{Lines, Secrets},
};
use reconciler_core::id::{LogicalNodeId, ProviderName};

use super::print::{nothing_written, show};
use crate::cli::{
    output::exit::{Exit, Failure},
    session::context::Context,
};

#[derive(Clone, Copy, Debug)]
pub(crate) struct LogOptions {
    pub(crate) follow: bool,
    pub(crate) lines: usize,
}

/// Prints the output that the providers have for `slot`. Returns false if none has any.
pub(crate) async fn run(
    context: &Context,
    slot: &LogicalNodeId,
    options: LogOptions,
    secrets: &Secrets,
) -> Result<bool, Failure> {
    let mut printed = false;
    let declared = context.loaded.shape.group(&slot.group).map(|group| &group.spec.provider);
    let wanted = |name: &ProviderName| declared.is_none_or(|declared| declared == name);
    for (name, decl) in context.loaded.providers.iter().filter(|(name, _)| wanted(name)) {
        if let Some(factory) = context.catalogue.get(&decl.kind) {
            let one = Source { context, name, decl, factory };
            printed |= one.print(slot, options, secrets).await?;
        }
    }
    Ok(printed)
}

/// One provider that may have output.
struct Source<'a> {
    context: &'a Context,
    name: &'a ProviderName,
    decl: &'a ProviderDecl,
    factory: &'a Arc<dyn ProviderFactory>,
}

impl Source<'_> {
    async fn print(
        &self,
        slot: &LogicalNodeId,
        options: LogOptions,
        secrets: &Secrets,
    ) -> Result<bool, Failure> {
        let context = self.context;
        let env = ProviderEnv {
            state_dir: context.paths.provider(self.name),
            base_dir: context.base_dir(),
            secrets: secrets.clone(),
        };
        let request = OutputRequest {
            options: &self.decl.options,
            place: &env,
            run: context.loaded.shape.uuid,
            slot,
            lines: options.lines,
            follow: options.follow,
        };
        let mut sources: BTreeMap<String, SourceState> = BTreeMap::new();
        let mut sink = |source: &str, bytes: &[u8]| {
            let one = sources
                .entry(source.to_owned())
                .or_insert_with(|| SourceState { cleaner: secrets.cleaner(), has_heading: false });
            let text = one.cleaner.push(bytes);
            one.show(context, source, &text);
        };
        let read = self.factory.output(request, &mut sink).await;
        for (source, one) in &mut sources {
            let text = one.cleaner.finish();
            one.show(context, source, &text);
        }
        if options.lines > 0 && !sources.is_empty() && sources.values().all(|one| !one.has_heading)
        {
            nothing_written(slot);
        }
        read.map(|()| !sources.is_empty()).map_err(|why| {
            Failure::new(Exit::Unavailable, format!("cannot read the output of {slot}: {why}"))
        })
    }
}

/// The printing state of one output stream.
struct SourceState {
    cleaner: Lines,
    has_heading: bool,
}

impl SourceState {
    fn show(&mut self, context: &Context, source: &str, text: &str) {
        show(context, source.as_ref(), text, !self.has_heading);
        self.has_heading |= !text.is_empty();
    }
}
