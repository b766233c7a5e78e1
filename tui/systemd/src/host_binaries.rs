//! Gives a service's copy of the program the binaries for hosts of other architectures.

use std::{io, path::Path};

use executor_kit::host_binaries::Installation;
use executor_os::executable;
use tui_session::{context::Context, output::print};

use super::service::{self, CURRENT, Record};

/// Copies those of the program `source` to its copy `target`.
pub(super) fn copy(source: &Path, target: &Path) -> io::Result<()> {
    let Some(dir) = target.parent() else { return Ok(()) };
    if source == executable::running() {
        Installation::own().map_or(Ok(()), |own| own.copy_to(dir))
    } else {
        Installation::of(source)?.map_or(Ok(()), |other| other.copy_to(dir))
    }
}

/// Adds the binaries that this program has got since the run's service was installed.
pub fn add_host_binaries(context: &Context) {
    if matches!(Record::read(context), Ok(Some(_)))
        && let Err(error) = copy(executable::running(), &service::path(context, CURRENT))
    {
        print::note(format!(
            "warning: cannot give the driver the binaries for other architectures: {error}"
        ));
    }
}
