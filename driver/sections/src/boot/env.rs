//! The `env` and `secret_env` tables. Names must be valid, and secrets must be references, never
//! literal values.

use std::collections::BTreeMap;

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::{At, Section},
};
use executor_plugin::Capabilities;
use executor_secret::credential::is_credential_variable;
use executor_util::placeholder::{EMBEDDED_PREFIX, find};
use reconciler_core::{
    desired::{SecretRef, is_variable_name},
    redact::is_secret_key,
};

use crate::values::{credential, placeholder};

/// Levelhead sets the variables with this prefix to identify the node.
const RESERVED: &str = "LEVELHEAD_";

/// Reads `env`. Also returns each value with its location, for the placeholder check.
pub(crate) fn read<'d>(
    boot: &Section<'d>,
    out: &mut Report,
) -> (BTreeMap<String, String>, Vec<At<&'d str>>) {
    let mut env = BTreeMap::new();
    let mut values = Vec::new();
    for (name, value) in boot.text_map("env", out) {
        check_name(&name, out);
        check_value(&name, &value, out);
        env.insert(name.value.to_owned(), value.value.to_owned());
        values.push(value);
    }
    (env, values)
}

/// Reads `secret_env`. A name must not also be in `env`.
pub(crate) fn read_secrets(
    boot: &Section<'_>,
    env: &BTreeMap<String, String>,
    capabilities: Option<&Capabilities>,
    out: &mut Report,
) -> BTreeMap<String, SecretRef> {
    if let (Some(value), Some(gap)) =
        (boot.raw("secret_env"), capabilities.filter(|capabilities| !capabilities.secrets))
    {
        let message =
            format!("capability gap: this `{}` provider does not support secrets", gap.kind);
        let hint = match gap.kind {
            "exec" => "if the provider's program handles them, set its option `secrets` to true",
            _ => "remove `secret_env`, or choose a provider that supports secrets",
        };
        out.push(Diagnostic::new(value.span(), message).hint(hint));
    }
    let mut secrets = BTreeMap::new();
    for (name, value) in boot.text_map("secret_env", out) {
        if !name.value.strip_prefix(EMBEDDED_PREFIX).is_some_and(is_variable_name) {
            check_name(&name, out);
        }
        if env.contains_key(name.value) {
            let message = format!("`{}` is set in both `env` and `secret_env`", name.value);
            out.push(Diagnostic::new(name.span.clone(), message).hint("remove one of them"));
        }
        match value.value.parse::<SecretRef>() {
            Ok(reference) => drop(secrets.insert(name.value.to_owned(), reference)),
            Err(error) => {
                // The value may be the secret itself, so mask it.
                let hint = "use a reference, \"env:NAME\" or \"file:PATH\", instead of the value";
                let wrong = Diagnostic::new(value.span.clone(), error.to_string());
                out.push(wrong.label("value hidden").hint(hint).secret());
            }
        }
    }
    secrets
}

fn check_name(name: &At<&str>, out: &mut Report) {
    // Programs such as Elasticsearch read names with dots and hyphens, although a shell cannot.
    if name.value.starts_with(['.', '-']) || !is_variable_name(&name.value.replace(['.', '-'], "_"))
    {
        let message = format!("`{}` is not a valid environment variable name", name.value);
        let hint = "start with a letter or `_`, and use only letters, digits, `_`, `.` and `-`";
        out.push(Diagnostic::new(name.span.clone(), message).hint(hint));
    } else if name.value.starts_with(RESERVED) {
        let message = format!("`{}` is reserved", name.value);
        let hint = format!("Levelhead sets the {RESERVED}* variables; choose another name");
        out.push(Diagnostic::new(name.span.clone(), message).hint(hint));
    }
}

/// Reports a variable whose value is a literal credential.
pub(crate) fn check_value(name: &At<&str>, value: &At<&str>, out: &mut Report) {
    // A warning is repeated by every `up`, so it is limited to the likelier names.
    let is_plain = !is_secret_key(name.value)
        || credential::is_setting(name.value, value.value)
        || (out.rules.warn_credentials && !is_credential_variable(name.value, value.value));
    let has_secret = find(value.value).any(|it| it.secret_name().is_some() && !it.doubled);
    if is_plain || has_secret || placeholder::is_all_placeholders(value.value) {
        return credential::check(std::slice::from_ref(value), out);
    }
    let message = format!("`{}` looks like a plaintext credential", name.value);
    let hint = format!(
        "move it to `secret_env` and use a reference: \"env:{}\" or \"file:PATH\"",
        name.value
    );
    out.credential(Diagnostic::new(value.span.clone(), message).hint(hint));
}
