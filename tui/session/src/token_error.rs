//! Explains why the tokens of a run cannot be read or changed.

use std::io::ErrorKind;

use driver_api::TokenError;

use crate::output::exit::{DISK_HINT, Exit, Failure, chain, open_error_hint};

pub fn failure(error: &TokenError) -> Failure {
    let message = format!("{}; nothing was changed", chain(error));
    let TokenError::File { source, path } = error else {
        return Failure::new(Exit::Invalid, message)
            .hint("`levelhead token list` shows the tokens");
    };
    if Exit::of_document(source) == Exit::Unavailable {
        let hint = "check the result with `levelhead token list`, and try again";
        return Failure::new(Exit::Unavailable, chain(error)).hint(hint);
    }
    let hint = match source.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(of_directory) => open_error_hint(of_directory),
        None if matches!(source.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof) => {
            let hint = if path.extension().is_some_and(|extension| extension == "json") {
                "remove that file, and check with `levelhead token list` which tokens are left"
            } else {
                "run `levelhead journal forget tokens.json`, which revokes all tokens, and add them again"
            };
            hint.to_owned()
        }
        None => DISK_HINT.to_owned(),
    };
    Failure::new(Exit::Journal, message).hint(hint)
}
