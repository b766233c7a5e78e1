//! The `[orphans]` table.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::Section,
};
use reconciler_core::time::Millis;

/// Reads the grace period of automatic cleanup.
pub(super) fn destroy_after(root: &Section<'_>, out: &mut Report) -> Option<Millis> {
    let grace = root.sub("orphans", &keys::ORPHANS, out).lifetime("destroy_after", out)?;
    if grace.value == Millis::ZERO {
        let hint = "give a grace period such as \"30m\", or remove the key to keep orphans";
        out.push(Diagnostic::new(grace.span, "`destroy_after` must be more than zero").hint(hint));
    }
    Some(grace.value)
}
