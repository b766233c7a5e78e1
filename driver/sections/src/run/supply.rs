//! The `[supply]` table.

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::listed,
    },
    keys::{self, TableSchema},
    parse::reader::{At, Section, wrong_type},
};
use reconciler_core::{
    supply::{Exception, Identity, SbomFormat, Severity, Supply, VulnerabilityLimit},
    time::{Millis, Timestamp},
};
use toml::de::DeValue;

use crate::container::values::items;

pub(crate) fn read(root: &Section<'_>, out: &mut Report) -> Supply {
    let (table, mut supply) = (root.sub("supply", &keys::SUPPLY, out), Supply::default());
    let images = table.text("images", out);
    let choices = [("tags", false), ("digests", true)];
    supply.digests_only = images.and_then(|it| choice(&it, &choices, out)).unwrap_or_default();
    let open = |key: &str, schema: &TableSchema, out: &mut Report| {
        let section = Section::open(table.raw(key)?, schema, out);
        if table.raw("signature").is_none() {
            let message = format!("{} needs [supply.signature]", schema.header);
            let hint = "add that table with the `keys` whose attestations you trust";
            out.push(Diagnostic::new(section.span.clone(), message).hint(hint));
        }
        Some(section)
    };
    if let Some(section) = open("signature", &keys::SIGNATURE, out) {
        signature(&section, &mut supply, out);
    }
    if let Some(section) = open("sbom", &keys::SBOM, out) {
        let choices = SbomFormat::ALL.map(|format| (format.as_str(), format));
        let names = some(&section, "formats", out);
        supply.sbom = names.iter().filter_map(|name| choice(name, &choices, out)).collect();
        if names.is_empty() {
            supply.sbom = SbomFormat::ALL.into();
        }
    }
    if let Some(section) = open("vulnerabilities", &keys::VULNERABILITIES, out) {
        supply.vulnerabilities = Some(vulnerabilities(&section, out));
    }
    if let Some(section) = open("provenance", &keys::PROVENANCE, out) {
        section.require("builders", "list the allowed builder ids in `builders`", out);
        supply.builders = owned(&some(&section, "builders", out));
    }
    supply
}

fn choice<T: Copy>(text: &At<&str>, choices: &[(&str, T)], out: &mut Report) -> Option<T> {
    let found = choices.iter().find(|(name, _)| *name == text.value);
    if found.is_none() {
        let hint = format!("use one of {}", listed(choices.iter().map(|(name, _)| *name)));
        let message = format!("unknown value `{}`", text.value);
        out.push(Diagnostic::new(text.span.clone(), message).hint(hint));
    }
    found.map(|(_, value)| *value)
}

/// Reads an array that must not be empty if it is there.
fn some<'d>(section: &Section<'d>, key: &str, out: &mut Report) -> Vec<At<&'d str>> {
    let Some(list) = section.texts(key, out) else { return Vec::new() };
    if list.value.is_empty() {
        let empty = Diagnostic::new(list.span, format!("`{key}` is empty"));
        out.push(empty.hint("list at least one"));
    }
    list.value
}

fn owned(texts: &[At<&str>]) -> Vec<String> {
    texts.iter().map(|text| text.value.to_owned()).collect()
}

/// Reads a string that must be there, and must not be blank.
fn required(section: &Section<'_>, key: &str, example: &str, out: &mut Report) -> String {
    let hint = format!("for example, {key} = \"{example}\"");
    section.require(key, &hint, out);
    let Some(text) = section.text(key, out) else { return String::new() };
    if text.value.trim().is_empty() {
        out.push(Diagnostic::new(text.span, format!("`{key}` is empty")).hint(hint));
    }
    text.value.to_owned()
}

fn signature(section: &Section<'_>, supply: &mut Supply, out: &mut Report) {
    let before = out.len();
    let files = some(section, "keys", out);
    for file in files.iter().filter(|it| it.value.contains("://") || it.value.contains("-----")) {
        let hint = "save the public key in a file, and give its path";
        out.push(Diagnostic::new(file.span.clone(), "this is not the path of a file").hint(hint));
    }
    supply.key_files = owned(&files);
    for item in items(section, "identity", out) {
        supply.identities.push(identity(&Section::open(item, &keys::IDENTITY, out), out));
    }
    let signers = supply.key_files.len() + supply.identities.len();
    if signers == 0 && out.len() == before {
        let hint =
            "list files such as \"cosign.pub\" in `keys`, or add a [[supply.signature.identity]]";
        out.push(Diagnostic::new(section.span.clone(), "no signer is trusted").hint(hint));
    }
    let most = u32::try_from(signers).unwrap_or(u32::MAX).max(1);
    let threshold = section.whole("threshold", 1..=most, out);
    supply.threshold = threshold.as_ref().map_or(1, |it| it.value);
    let has_regexp = supply.identities.iter().any(|identity| identity.is_regexp);
    if let Some(threshold) = threshold.filter(|it| it.value > 1 && has_regexp) {
        let message = "with `subject_regexp`, one signer could count twice";
        out.push(Diagnostic::new(threshold.span, message).hint("name each signer with `subject`"));
    }
    if let Some(value) = section.raw("transparency_log") {
        match value.get_ref().as_bool() {
            Some(is_required) => supply.skips_log = !is_required,
            None => out.push(wrong_type(value, "true or false")),
        }
    }
}

fn identity(section: &Section<'_>, out: &mut Report) -> Identity {
    let mut identity = Identity::default();
    identity.issuer = required(section, "issuer", "https://accounts.google.com", out);
    identity.is_regexp = section.raw("subject_regexp").is_some();
    let key = if identity.is_regexp { "subject_regexp" } else { "subject" };
    identity.subject = required(section, key, "release@example.com", out);
    if let Some(both) = section.raw("subject").filter(|_| identity.is_regexp) {
        let message = "`subject` and `subject_regexp` are both set";
        out.push(Diagnostic::new(both.span(), message).hint("remove one"));
    }
    identity
}

fn vulnerabilities(section: &Section<'_>, out: &mut Report) -> VulnerabilityLimit {
    let mut limit = VulnerabilityLimit::default();
    section.require("max_severity", "for example, max_severity = \"medium\"", out);
    let choices = Severity::ALL.map(|severity| (severity.as_str(), severity));
    let most = section.text("max_severity", out);
    limit.max_severity = most.and_then(|it| choice(&it, &choices, out)).unwrap_or_default();
    if let Some(age) = section.duration("max_age", out) {
        if age.value == Millis::ZERO {
            let hint = "give a duration such as \"7d\", or remove the key";
            out.push(Diagnostic::new(age.span, "`max_age` must be more than zero").hint(hint));
        }
        limit.max_age = Some(age.value);
    }
    for item in items(section, "exception", out) {
        limit.exceptions.push(exception(&Section::open(item, &keys::EXCEPTION, out), out));
    }
    limit
}

fn exception(section: &Section<'_>, out: &mut Report) -> Exception {
    let (mut exception, hint) = (Exception::default(), "for example, expires = 2030-01-31");
    exception.id = required(section, "id", "CVE-2024-3094", out);
    exception.reason = required(section, "reason", "the code is never called", out);
    section.require("expires", hint, out);
    let Some(value) = section.raw("expires") else { return exception };
    exception.date = if let DeValue::Datetime(date) = value.get_ref() {
        date.to_string()
    } else {
        value.get_ref().as_str().unwrap_or_default().to_owned()
    };
    match start_of_day(&exception.date) {
        Some(at) => exception.expires = at,
        None => out.push(Diagnostic::new(value.span(), "`expires` is not a date").hint(hint)),
    }
    exception
}

/// Midnight in UTC of a date without a time.
fn start_of_day(text: &str) -> Option<Timestamp> {
    let at: jiff::Timestamp = format!("{text}T00:00:00Z").parse().ok()?;
    u64::try_from(at.as_millisecond()).ok().map(Timestamp::from_millis)
}
