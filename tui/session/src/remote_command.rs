//! A command that a person typed in a checkout, while it runs on the server of `[driver] host`.

use std::{
    borrow::Cow,
    io::{self, IsTerminal as _},
    path::Path,
    sync::OnceLock,
};

use driver_config::delivered::SecretValues;
pub use driver_relocation::steps::recovery::LOST_STARTS_MAX;
pub use driver_server::remote_command::{RemoteCommand, Typed, Zone, moved_path, moved_to};
use executor_secret::Secrets;
use tui_text::command_hint::CommandHints;

static CURRENT: OnceLock<RemoteCommand> = OnceLock::new();

/// Completes suggested commands with the arguments that the person has `typed`.
pub fn hints(typed: &Typed) -> CommandHints {
    CommandHints::new(&typed.file, typed.state_dir.as_deref())
        .with_inputs(&typed.overlays, &typed.env_files)
}

/// Makes this process run `command`.
pub fn begin(command: RemoteCommand) -> &'static RemoteCommand {
    CURRENT.get_or_init(|| command)
}

/// The remote command that this process runs, if any.
pub fn current() -> Option<&'static RemoteCommand> {
    CURRENT.get()
}

/// Whether the person's stdin and stderr are terminals.
pub fn terminals() -> (bool, bool) {
    current()
        .map_or_else(|| (io::stdin().is_terminal(), io::stderr().is_terminal()), |it| it.terminals)
}

/// The lines to show with a plan of the file.
pub fn notes() -> &'static [String] {
    current().map_or(&[], |command| &command.notes)
}

/// `text` with the paths that the files of the command line have on the person's machine.
pub fn shown(text: &str) -> Cow<'_, str> {
    current().map_or_else(|| text.into(), |command| text.replace(&command.files_root, "").into())
}

/// The secrets that a server keeps in `base`, with those of the remote command. `None` on any other machine.
pub(crate) fn secret_values(base: &Path) -> Option<SecretValues> {
    let mut kept = SecretValues::kept_in(base).unwrap_or_else(|_| Some(SecretValues::default()));
    if let Some(command) = current() {
        let kept = kept.get_or_insert_default();
        kept.update(&command.immediate_secrets(kept));
    }
    kept
}

/// A new reader of the secrets of the cluster file in `base`.
pub fn secrets(base: &Path) -> Secrets {
    secret_values(base).map_or_else(|| Secrets::new(base.to_owned()), |values| values.vault(base))
}

pub fn zone_of_this_machine() -> Zone {
    let now = jiff::ZonedDateTime::now();
    Zone { name: now.time_zone().iana_name().map(str::to_owned), offset: now.offset().seconds() }
}

/// The time on the person's clock.
pub fn now() -> jiff::ZonedDateTime {
    let zone = current().and_then(|RemoteCommand { zone, .. }| {
        let named = zone.name.as_deref().and_then(|name| jiff::tz::TimeZone::get(name).ok());
        named.or_else(|| {
            jiff::tz::Offset::from_seconds(zone.offset).ok().map(jiff::tz::TimeZone::fixed)
        })
    });
    zone.map_or_else(jiff::ZonedDateTime::now, |zone| {
        jiff::ZonedDateTime::new(jiff::Timestamp::now(), zone)
    })
}
