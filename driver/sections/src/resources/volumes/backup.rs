//! The `backup` table of a volume.

use std::collections::BTreeMap;

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::listed,
    },
    keys,
    parse::reader::Section,
};
use reconciler_core::{desired::Backup, id::ResourceName, tree::CollectTree as _};

use crate::{boot, schedule};

/// The highest `keep`. The journal lists every archive that may have to be deleted.
const KEEP_MAX: u32 = 1_000;
/// The default of `to` on a `host`. It is outside the run's directory, which a person may delete.
const DEFAULT_DIRECTORY: &str = "~/levelhead-backups";

/// Reads the backups of all volumes. The volumes themselves have been checked already.
pub(crate) fn read(root: &Section<'_>, out: &mut Report) -> BTreeMap<ResourceName, Backup> {
    let quiet = &mut Report::default();
    let volumes = root.sub_free("volume", "", quiet);
    let read = volumes.entries().filter_map(|(name, value)| {
        let table =
            Section::open(Section::free(value, "", quiet).raw("backup")?, &keys::BACKUP, out);
        Some((name.value.parse().ok()?, backup(&table, out)?))
    });
    read.collect_tree()
}

fn backup(table: &Section<'_>, out: &mut Report) -> Option<Backup> {
    table.require("schedule", "add one, such as `schedule = \"@daily\"`", out);
    if table.raw("host").is_none() {
        table.require(
            "to",
            "add the directory of the archives, such as `to = \"/var/backups\"`",
            out,
        );
    }
    let (cron, keep) = (schedule::times(table, out), table.whole("keep", 1..=KEEP_MAX, out));
    let after = boot::owned(&boot::command_at("after", table, out));
    let mut to = DEFAULT_DIRECTORY;
    if let Some(written) = table.text("to", out) {
        to = written.value;
        if to.is_empty() || to.contains("://") || to.contains(char::is_control) {
            let hint =
                "name a directory on the driver's machine; `after` can copy an archive elsewhere";
            out.push(Diagnostic::new(written.span, "`to` is not a directory").hint(hint));
        }
    }
    let mut backup = Backup::new(cron?, to.to_owned());
    backup.keep = keep.map(|keep| keep.value);
    backup.after = after;
    backup.stop = table.flag("stop", out);
    backup.never_stops = !backup.stop && table.raw("stop").is_some();
    backup.before = boot::owned(&boot::command_at("before", table, out));
    backup.host = table.text("host", out).map(|host| host.value.to_owned());
    if backup.stop
        && let Some(before) = table.raw("before")
    {
        let both =
            Diagnostic::new(before.span(), "`before` runs in a node, which `stop` would end");
        out.push(both.hint("keep `before` to back up a dump, or `stop` to back up the files"));
    }
    Some(backup)
}

/// Checks that `backup.host` in the table of a volume is one of the `sites` of its provider.
pub(super) fn check_host(volume: &Section<'_>, sites: &[String], out: &mut Report) {
    let quiet = &mut Report::default();
    let Some(host) = volume.sub_free("backup", "", quiet).text("host", quiet) else { return };
    if sites.is_empty() {
        let message = "only a volume on an SSH host can be backed up to a `host`";
        out.push(
            Diagnostic::new(host.span, message)
                .hint("use `to`, and copy the archives with `after`"),
        );
    } else if !sites.iter().any(|site| site == host.value) {
        let hint = format!("use one of {}", listed(sites.iter().map(String::as_str)));
        out.push(Diagnostic::new(host.span, "the volume's provider has no such host").hint(hint));
    }
}
