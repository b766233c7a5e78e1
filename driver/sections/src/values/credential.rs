//! Reports plaintext credentials in commands and values.

pub(crate) use executor_secret::credential::{find, is_in_header, is_setting};

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::At,
};

/// Reports each of `texts` that contains a credential. The texts are consecutive arguments.
pub fn check(texts: &[At<&str>], out: &mut Report) {
    let mut before = ["", ""];
    for text in texts {
        if !find(text.value, &mut before).is_empty() {
            let message = "this looks like a plaintext credential";
            let hint = "pass it through `secret_env`, and have the program read that variable";
            let found = Diagnostic::new(text.span.clone(), message);
            out.credential(found.hint(hint));
        }
        if text.value.is_empty() {
            before = ["", ""];
        }
    }
}
