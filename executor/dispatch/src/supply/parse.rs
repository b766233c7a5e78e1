//! Reads the output of `cosign`. Anything that cannot be read is left out, and so proves nothing.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use reconciler_model::{
    supply::{Claim, SbomFormat, Severity, Statement},
    time::Timestamp,
};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

pub(super) fn sha256(bytes: &[u8]) -> String {
    format!("sha256:{}", hex::encode(Sha256::digest(bytes)))
}

/// Reads the output of `cosign verify`.
pub(super) fn claims(output: &[u8]) -> Vec<Claim> {
    let read = |payload: Value| {
        let mut claim = Claim::default();
        claim.kind = text(&payload, "/critical/type")?;
        claim.digest = text(&payload, "/critical/image/docker-manifest-digest")?;
        Some(claim)
    };
    documents(output).into_iter().filter_map(read).collect()
}

/// Reads the output of `cosign verify-attestation`.
pub(super) fn statements(output: &[u8]) -> Vec<Statement> {
    let payload = |envelope: Value| STANDARD.decode(envelope["payload"].as_str()?).ok();
    documents(output).into_iter().filter_map(payload).filter_map(|it| statement(&it)).collect()
}

/// The objects of a stream of objects and arrays. None, if any of it is not JSON.
fn documents(output: &[u8]) -> Vec<Value> {
    let all: Result<Vec<Value>, _> =
        serde_json::Deserializer::from_slice(output).into_iter().collect();
    let items = |value| if let Value::Array(items) = value { items } else { vec![value] };
    all.unwrap_or_default().into_iter().flat_map(items).collect()
}

fn text(value: &Value, pointer: &str) -> Option<String> {
    value.pointer(pointer)?.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}

fn statement(payload: &[u8]) -> Option<Statement> {
    let json: Value = serde_json::from_slice(payload).ok()?;
    let predicate = &json["predicate"];
    let digest = |subject| Some(format!("sha256:{}", text(subject, "/digest/sha256")?));
    let mut statement = Statement::default();
    statement.id = sha256(payload);
    statement.predicate_type = text(&json, "/predicateType")?;
    statement.subjects = json["subject"].as_array()?.iter().filter_map(digest).collect();
    statement.sbom = sbom(predicate);
    statement.scan.finished = finished(predicate);
    statement.scan.found = vulnerabilities(&predicate["scanner"]["result"]);
    statement.builder =
        text(predicate, "/runDetails/builder/id").or_else(|| text(predicate, "/builder/id"));
    Some(statement)
}

fn sbom(predicate: &Value) -> Option<SbomFormat> {
    let lists = |key: &str| predicate[key].as_array().is_some_and(|items| !items.is_empty());
    let is_tag_value = |text: &str| text.contains("SPDXVersion:") && text.contains("PackageName:");
    if (predicate["spdxVersion"].is_string() && lists("packages"))
        || predicate.as_str().is_some_and(is_tag_value)
    {
        return Some(SbomFormat::Spdx);
    }
    (predicate["bomFormat"] == "CycloneDX" && lists("components")).then_some(SbomFormat::CycloneDx)
}

fn finished(predicate: &Value) -> Option<Timestamp> {
    let at: jiff::Timestamp = text(predicate, "/metadata/scanFinishedOn")?.parse().ok()?;
    u64::try_from(at.as_millisecond()).ok().map(Timestamp::from_millis)
}

/// Reads a report of Grype or Trivy. It must show that something was scanned.
fn vulnerabilities(result: &Value) -> Option<Vec<(String, Severity)>> {
    let one = |item: &Value, id: &str, rating: &str| {
        Some((text(item, id)?, Severity::of_rating(&text(item, rating).unwrap_or_default())))
    };
    if let Some(matches) = result["matches"].as_array() {
        text(result, "/descriptor/name")?;
        let read = |item| one(item, "/vulnerability/id", "/vulnerability/severity");
        return matches.iter().map(read).collect();
    }
    let mut found = Vec::new();
    for target in result["Results"].as_array().filter(|targets| !targets.is_empty())? {
        text(target, "/Target")?;
        // Trivy leaves the key out for a clean target.
        if let Some(listed) = target.get("Vulnerabilities").filter(|it| !it.is_null()) {
            for item in listed.as_array()? {
                found.push(one(item, "/VulnerabilityID", "/Severity")?);
            }
        }
    }
    Some(found)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_report_must_show_that_something_was_scanned() {
        let trivy = |all| json!({"Results": [{"Target": "app", "Vulnerabilities": all}]});
        let grype = |all| json!({"descriptor": {"name": "grype"}, "matches": all});
        let one = |severity| Some(vec![("A".to_owned(), severity)]);
        for (report, wanted) in [
            (trivy(json!(null)), Some(vec![])),
            (grype(json!([])), Some(vec![])),
            (trivy(json!([{"VulnerabilityID": "A", "Severity": "HIGH"}])), one(Severity::High)),
            (grype(json!([{"vulnerability": {"id": "A"}}])), one(Severity::Critical)),
            (trivy(json!([{"Severity": "LOW"}])), None),
            (trivy(json!("none")), None),
            (json!({"Results": []}), None),
            (json!({"matches": []}), None),
            (json!(null), None),
        ] {
            assert_eq!(vulnerabilities(&report), wanted, "{report}");
        }
    }
}
