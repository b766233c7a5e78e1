//! Prints a config file with its overlays merged and its variables filled.

use driver_sections::ProviderRegistry;
use driver_syntax::parse::version::FileVersion;
use executor_secret::credential::{has_token, is_credential_variable, is_in_header, values};
use reconciler_core::redact::MARK;
use toml::Value;

use super::edit::escape_dollars;
use crate::{
    ConfigError, Inputs, Source,
    assemble::{
        document::{Document, Texts},
        tree::plain_table,
    },
    load::validate,
};

/// Returns the file as TOML, as it is validated. Credentials from variables appear as references,
/// and literal ones as `[redacted]`.
///
/// # Errors
///
/// Fails if an input cannot be read or the result is invalid.
pub fn render(
    source: &Source,
    inputs: &Inputs,
    registry: &ProviderRegistry,
) -> Result<String, ConfigError> {
    // A server's copy was rendered before it was sent.
    if crate::delivered::Delivered::beside(&source.path)?.is_some() {
        return Ok(source.text.clone());
    }
    let texts = Texts::read(source, inputs)?;
    let document = Document::new(&texts);
    let mut root = plain_table(&validate(&texts, &document, source, inputs, registry)?.1);
    for (key, value) in &mut root {
        clean(value, &[key], document.version);
    }
    Ok(root.to_string())
}

/// Redacts the strings in `value`, and escapes them so that they would be read back the same.
fn clean(value: &mut Value, path: &[&str], version: FileVersion) {
    match value {
        Value::Table(table) => {
            for (key, member) in table.iter_mut() {
                clean(member, &[path, &[key.as_str()]].concat(), version);
            }
        }
        Value::Array(items) => {
            let words: Vec<_> = items.iter().map(|it| it.as_str().map(str::to_owned)).collect();
            let mut before = ["", ""];
            for (item, word) in items.iter_mut().zip(&words) {
                if let Some(word) = word {
                    *item = without(word, &values(word, &mut before)).into();
                }
                clean(item, path, version);
            }
        }
        Value::String(text) => {
            *text = if has_token(text) || is_named_credential(path, text) {
                MARK.to_owned()
            } else {
                without(text, &values(text, &mut ["", ""]))
            };
            if version == FileVersion::V2 {
                *text = escape_dollars(text);
            }
        }
        Value::Integer(_) | Value::Float(_) | Value::Boolean(_) | Value::Datetime(_) => {}
    }
}

fn without(text: &str, credentials: &[&str]) -> String {
    // Each credential is a part of `text`, and they are in order.
    let (mut out, mut done) = (String::new(), 0);
    for credential in credentials {
        let start = credential.as_ptr().addr() - text.as_ptr().addr();
        out.extend([&text[done..start], MARK]);
        done = start + credential.len();
    }
    out + &text[done..]
}

fn is_named_credential(path: &[&str], text: &str) -> bool {
    let is_reference = text.contains("{secret:");
    match path {
        [.., "headers", name] => !is_reference && is_in_header(name, text),
        ["group", _, _, "env" | "labels", name]
        | ["group", _, "matrix", name]
        | ["provider", _, .., name] => !is_reference && is_credential_variable(name, text),
        _ => false,
    }
}
