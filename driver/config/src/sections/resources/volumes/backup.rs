//! The `backup` table of a volume.

use std::collections::BTreeMap;

use reconciler_core::{desired::Backup, id::ResourceName};

use crate::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::Section,
    sections::{boot, keys, schedule},
};

/// The highest `keep`. The journal lists every archive that may have to be deleted.
const KEEP_MAX: u32 = 1_000;

/// Reads the backups of all volumes. The volumes themselves have been checked already.
pub(crate) fn read(root: &Section<'_>, out: &mut Report) -> BTreeMap<ResourceName, Backup> {
    let quiet = &mut Report::default();
    let volumes = root.sub_free("volume", "", quiet);
    let read = volumes.entries().filter_map(|(name, value)| {
        let table =
            Section::open(Section::free(value, "", quiet).raw("backup")?, &keys::BACKUP, out);
        Some((name.value.parse().ok()?, backup(&table, out)?))
    });
    read.collect()
}

fn backup(table: &Section<'_>, out: &mut Report) -> Option<Backup> {
    table.require("schedule", "add one, such as `schedule = \"@daily\"`", out);
    table.require("to", "add the directory of the archives, such as `to = \"/var/backups\"`", out);
    let (cron, keep) = (schedule::times(table, out), table.whole("keep", 1..=KEEP_MAX, out));
    let after = boot::owned(&boot::command_at("after", table, out));
    let to = table.text("to", out)?;
    if to.value.is_empty() || to.value.contains("://") || to.value.contains(char::is_control) {
        let hint =
            "name a directory on the driver's machine; `after` can copy an archive elsewhere";
        out.push(Diagnostic::new(to.span, "`to` is not a directory").hint(hint));
    }
    let mut backup = Backup::new(cron?, to.value.to_owned());
    (backup.keep, backup.after) = (keep.map(|keep| keep.value), after);
    Some(backup)
}
