//! The version of the file format, which selects defaults.

use super::reader::Section;
use crate::diagnostics::diagnostic::{Diagnostic, Report, Rules};

/// A version of the file format. Both accept the same keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileVersion {
    /// The defaults of release 0.1.
    V1,
    /// The version of a file that names none.
    V2,
}

impl FileVersion {
    /// Reads the `version` key.
    #[doc(hidden)]
    pub fn read(root: &Section<'_>, out: &mut Report) -> Self {
        let Some(found) = root.whole("version", 0..=u32::MAX, out) else { return Self::V2 };
        if !matches!(found.value, 1 | 2) {
            let message = format!("format version {} is not supported", found.value);
            out.push(Diagnostic::new(found.span, message).hint("write `version = 2`"));
        }
        if found.value == 1 { Self::V1 } else { Self::V2 }
    }
}

/// Reads `credentials` and `placeholders`, whose defaults depend on the version. A literal
/// credential is always an error on etcd, where other people may read the journal.
pub fn rules(root: &Section<'_>, version: FileVersion, out: &mut Report) -> Rules {
    let store = root.sub_free("store", "", &mut Report::default());
    let is_shared = store.text("kind", &mut Report::default()).is_some_and(|it| it.value == "etcd");
    let mut is_new = |key, old: &str, new: &str| {
        let Some(text) = root.text(key, out) else { return version == FileVersion::V2 };
        if text.value != old && text.value != new {
            let message = format!("unknown value `{}` for `{key}`", text.value);
            out.push(Diagnostic::new(text.span, message).hint(format!("use {new:?} or {old:?}")));
        }
        text.value != old
    };
    Rules {
        warn_credentials: is_new("credentials", "deny", "warn") && !is_shared,
        lenient_placeholders: is_new("placeholders", "strict", "lenient"),
    }
}
