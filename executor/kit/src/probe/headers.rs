//! Fills `{secret:NAME}` in the headers of a probe with variables of the node's `secret_env`.

use reconciler_core::desired::ProbeOptions;

/// The variables that the headers refer to.
pub fn secret_names(options: &ProbeOptions) -> impl Iterator<Item = &str> {
    options.headers.values().flat_map(|value| ProbeOptions::secrets_in(value))
}

/// A copy of `options` with the secrets filled in. It must be neither logged nor stored.
///
/// # Errors
/// Names the variable that `lookup` does not have.
pub fn with_secrets(
    options: &ProbeOptions,
    lookup: impl Fn(&str) -> Option<String>,
) -> Result<ProbeOptions, String> {
    let mut filled = options.clone();
    for (template, value) in options.headers.values().zip(filled.headers.values_mut()) {
        for name in ProbeOptions::secrets_in(template) {
            let missing = || format!("a probe header uses `{name}`, which the node was not given");
            *value =
                value.replace(&format!("{{secret:{name}}}"), &lookup(name).ok_or_else(missing)?);
        }
    }
    Ok(filled)
}
