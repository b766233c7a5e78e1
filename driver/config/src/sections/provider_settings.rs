//! A group's tables for one kind of provider, such as `[group.NAME.vast]`. The factory of that kind
//! validates them.

use reconciler_core::desired::NodeSpec;

use super::provider::to_json;
use crate::{diagnostics::diagnostic::Report, parse::reader::Section};

/// The kinds of provider that have a table in a group.
const KINDS: [&str; 2] = ["kubernetes", "vast"];

/// Stores the tables of `group` in `spec`. A group may have tables for providers that it does not use.
pub(crate) fn read(group: &Section<'_>, spec: NodeSpec, out: &mut Report) -> NodeSpec {
    KINDS.into_iter().fold(spec, |spec, kind| {
        let table = group.sub_free(kind, "of provider settings", out);
        let entries = table.entries();
        let entry = entries
            .map(|(key, value)| (key.value.to_owned(), to_json(value.get_ref()).to_string()));
        spec.with_provider_settings(kind, entry)
    })
}
