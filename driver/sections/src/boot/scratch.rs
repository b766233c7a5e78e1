//! `boot.scratch`: the paths whose files a deploy may leave behind.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::Section,
};
use executor_source::scan::normalized;

use super::source::several;

/// The paths of `group`, without `./` or a closing slash. The whole release is the empty path.
pub(crate) fn read(group: &Section<'_>, out: &mut Report) -> Vec<String> {
    let boot = group.sub_free("boot", "", &mut Report::default());
    let mut paths = Vec::new();
    for entry in several(&boot, "scratch", out) {
        let path = normalized(entry.value.as_ref());
        let fault = if entry.value.trim().is_empty() {
            "is empty"
        } else if path.starts_with("..") {
            "leaves the release"
        } else if entry.value.matches('*').count() > 1 {
            "has more than one `*`"
        } else {
            paths.push(path.display().to_string());
            continue;
        };

        let message = format!("an entry of `scratch` {fault}");
        let hint =
            "name a path in the release or the container, such as \"sessions\" or \"/app/*.tmp\"";
        out.push(Diagnostic::new(entry.span, message).hint(hint));
    }
    paths
}
