//! Judges evidence against the policy.

use alloc::{
    borrow::ToOwned,
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    vec::Vec,
};

use super::{
    evidence::{Evidence, SignedBy, Statement},
    verdict::Finding,
};
use crate::{
    desired::settings::supply::{
        PROVENANCE_TYPES, SCAN_TYPES, SbomFormat, Supply, VulnerabilityLimit,
    },
    time::{Millis, Timestamp},
    util::tree::CollectTree as _,
};

/// The types of an image signature, in cosign's current and its older format.
const SIGNATURE_TYPES: [&str; 2] =
    ["https://sigstore.dev/cosign/sign/v1", "cosign container image signature"];
/// A report may be dated this far ahead, because clocks differ.
const CLOCK_SKEW: Millis = Millis::from_secs(3_600);
/// The number of items that a finding names.
const NAMED: usize = 5;

impl Supply {
    /// One finding for each requirement on the signatures and attestations of the image `digest`.
    pub fn judge(&self, digest: &str, evidence: &Evidence, now: Timestamp) -> Vec<Finding> {
        let mut findings = Vec::new();
        if self.threshold > 0 {
            findings.push(signature(self.threshold, digest, evidence));
        }
        if !self.sbom.is_empty() {
            findings.push(sbom(&self.sbom, digest, evidence));
        }
        if let Some(limit) = &self.vulnerabilities {
            findings.push(vulnerabilities(limit, statements(evidence, digest, SCAN_TYPES), now));
        }
        if !self.builders.is_empty() {
            let all = statements(evidence, digest, PROVENANCE_TYPES);
            findings.push(provenance(&self.builders, &all));
        }
        // The missing attestations may be those of the key that is missing.
        if evidence.signers.iter().any(|it| it.problem.is_some() && it.fingerprint.is_empty()) {
            let lacks = |it: &&mut Finding| !it.passed && it.evidence.is_empty();
            for finding in findings.iter_mut().filter(|it| it.check != "signature").filter(lacks) {
                finding.text =
                    format!("{} not checked (a key file cannot be used)", finding.check).into();
            }
        }
        findings
    }
}

/// The statements about `digest` that have one of `types`, in a stable order.
fn statements<'a>(evidence: &'a Evidence, digest: &str, types: &[&str]) -> Vec<&'a Statement> {
    let mut all: Vec<_> = evidence.signers.iter().flat_map(|signer| &signer.statements).collect();
    all.retain(|it| types.contains(&it.predicate_type.as_str()));
    all.retain(|it| it.subjects.iter().any(|subject| subject == digest));
    all.sort_by(|a, b| a.id.cmp(&b.id));
    all
}

fn finding(check: &str, result: Result<String, String>, used: &[&Statement]) -> Finding {
    let evidence = used.iter().map(|statement| statement.id.clone()).collect();
    Finding { evidence, ..Finding::new(check, result) }
}

fn listed(items: impl IntoIterator<Item = String>) -> String {
    let items: BTreeSet<String> = items.into_iter().collect_tree();
    let named = items.iter().take(NAMED).map(String::as_str).collect::<Vec<_>>().join(", ");
    match items.len().saturating_sub(NAMED) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

impl super::Claim {
    /// True for an image signature, and false for an attestation.
    #[doc(hidden)]
    pub fn is_signature(&self) -> bool {
        SIGNATURE_TYPES.contains(&self.kind.as_str())
    }
}

fn signature(threshold: u32, digest: &str, evidence: &Evidence) -> Finding {
    let has_signed = |signer: &&SignedBy| {
        let mut claims = signer.claims.iter().filter(|claim| claim.digest == digest);
        claims.any(super::Claim::is_signature)
    };
    let (signed, others): (Vec<_>, Vec<_>) = evidence.signers.iter().partition(has_signed);
    let distinct: BTreeMap<_, _> = signed
        .iter()
        .map(|signer| (signer.fingerprint.clone(), signer.name.clone()))
        .collect_tree();
    let result = if u32::try_from(distinct.len()).is_ok_and(|count| count >= threshold) {
        Ok(format!("signed by {}", listed(distinct.values().cloned())))
    } else {
        let why = |signer: &&SignedBy| {
            let problem = signer.problem.as_deref().unwrap_or("attestations, but no signature");
            format!(" ({} - {problem})", signer.name)
        };
        let reasons: String = others.iter().map(why).collect();
        Err(format!("{} of {threshold} required signatures{reasons}", distinct.len()))
    };
    let evidence = distinct.into_keys().collect();
    Finding { evidence, ..Finding::new("signature", result) }
}

fn sbom(formats: &[SbomFormat], digest: &str, evidence: &Evidence) -> Finding {
    for format in formats {
        let mut all = statements(evidence, digest, format.predicate_types());
        all.retain(|statement| statement.sbom == Some(*format));
        if !all.is_empty() {
            return finding("sbom", Ok(format!("{} SBOM", format.as_str())), &all);
        }
    }
    let names: Vec<_> = formats.iter().map(|format| format.as_str()).collect();
    let text = format!("no trusted {} SBOM that lists a package", names.join(" or "));
    Finding::new("sbom", Err(text))
}

/// Only the newest reports count, so that an older clean one cannot hide a finding.
fn vulnerabilities(
    limit: &VulnerabilityLimit,
    mut reports: Vec<&Statement>,
    now: Timestamp,
) -> Finding {
    let newest = reports.iter().filter_map(|report| report.scan.finished).max();
    reports.retain(|report| report.scan.finished == newest);
    let found: Option<Vec<_>> = reports.iter().map(|report| report.scan.found.as_ref()).collect();
    let result = match newest.zip(found) {
        None if reports.is_empty() => Err("not scanned (no trusted report)".to_owned()),
        None => Err("not scanned (the report is empty or malformed)".to_owned()),
        Some((at, _)) if at > now.after(CLOCK_SKEW) => {
            Err("not scanned (the report is dated in the future)".to_owned())
        }
        Some((at, found)) => {
            if let Some(age) = limit.max_age.filter(|age| now.since(at) > *age) {
                Err(format!("the vulnerability report is older than {age}"))
            } else {
                let all = found.into_iter().flatten();
                let above = all.filter(|(_, severity)| *severity > limit.max_severity);
                excepted(limit, above.map(|(id, it)| (id.as_str(), it.as_str())), now)
            }
        }
    };
    finding("vulnerabilities", result, &reports)
}

/// Succeeds if each vulnerability that is `above` the limit has an exception.
fn excepted<'a>(
    limit: &VulnerabilityLimit,
    above: impl Iterator<Item = (&'a str, &'a str)>,
    now: Timestamp,
) -> Result<String, String> {
    let (mut allowed, mut refused) = (Vec::new(), Vec::new());
    for (id, severity) in above {
        match limit.exceptions.iter().filter(|it| it.id == id).max_by_key(|it| it.expires) {
            Some(it) if now < it.expires => {
                allowed.push(format!("{id} until {} ({})", it.date, it.reason));
            }
            Some(it) => refused.push(format!("{id} ({severity}, exception expired {})", it.date)),
            None => refused.push(format!("{id} ({severity})")),
        }
    }
    let most = limit.max_severity.as_str();
    if !refused.is_empty() {
        Err(format!("vulnerabilities above severity {most}: {}", listed(refused)))
    } else if allowed.is_empty() {
        Ok(format!("no vulnerability above severity {most}"))
    } else {
        Ok(format!("no vulnerability above severity {most}, except {}", listed(allowed)))
    }
}

fn provenance(builders: &[String], all: &[&Statement]) -> Finding {
    // An entry without a version accepts every version of its builder.
    let accepts = |id: &str| {
        let unversioned = id.split_once('@').map(|(name, _version)| name);
        builders.iter().any(|builder| builder == id || unversioned == Some(builder.as_str()))
    };
    let names = |some: &[&Statement]| listed(some.iter().filter_map(|it| it.builder.clone()));
    let (good, others): (Vec<&Statement>, Vec<&Statement>) =
        all.iter().partition(|statement| statement.builder.as_deref().is_some_and(accepts));
    let result = if !good.is_empty() {
        Ok(format!("built by {}", names(&good)))
    } else if names(&others).is_empty() {
        Err("no trusted provenance that names a builder".to_owned())
    } else {
        Err(format!("built by {}, which is not an allowed builder", names(&others)))
    };
    finding("provenance", result, &good)
}

#[cfg(test)]
mod tests {
    use alloc::{string::ToString, vec};

    use super::*;
    use crate::supply::{Claim, Exception, Scan, Severity};

    const DIGEST: &str = "sha256:ab";
    const DAY: u64 = 86_400_000;

    fn judged(policy: &Supply, signers: Vec<SignedBy>, now: u64) -> (bool, String) {
        let found = policy.judge(DIGEST, &Evidence { signers }, Timestamp::from_millis(now));
        (found[0].passed, found[0].text.to_string())
    }

    fn attested(statements: Vec<Statement>) -> Vec<SignedBy> {
        vec![SignedBy { statements, ..SignedBy::default() }]
    }

    fn statement(kind: &str) -> Statement {
        let subjects = vec![DIGEST.into()];
        Statement { predicate_type: kind.into(), subjects, ..Statement::default() }
    }

    #[test]
    fn only_distinct_signatures_of_this_digest_count() {
        let signer = |key: &str, kind: &str, digest: &str| SignedBy {
            fingerprint: key.into(),
            claims: vec![Claim { kind: kind.into(), digest: digest.into() }],
            ..SignedBy::default()
        };
        let ([new, old], policy) = (SIGNATURE_TYPES, Supply { threshold: 2, ..Supply::NONE });
        for (second, passes) in [
            (signer("b", old, DIGEST), true),
            (signer("a", old, DIGEST), false),
            (signer("b", new, "sha256:cd"), false),
            (signer("b", SCAN_TYPES[0], DIGEST), false),
        ] {
            assert_eq!(judged(&policy, vec![signer("a", new, DIGEST), second], 0).0, passes);
        }
    }

    #[test]
    fn the_newest_report_decides_with_its_age_and_the_exceptions() {
        let report = |day: u64, found: Option<&[(&str, Severity)]>| {
            let found = found.map(|all| all.iter().map(|(id, it)| ((*id).into(), *it)).collect());
            let scan = Scan { finished: Some(Timestamp::from_millis(day * DAY)), found };
            Statement { scan, ..statement(SCAN_TYPES[0]) }
        };
        let expires = Timestamp::from_millis(4 * DAY);
        let limit = VulnerabilityLimit {
            max_severity: Severity::Medium,
            max_age: Some(Millis::new(5 * DAY)),
            exceptions: vec![Exception { id: "X".into(), expires, ..Exception::default() }],
        };
        let policy = Supply { vulnerabilities: Some(limit), ..Supply::NONE };
        let clean = || report(1, Some(&[("M", Severity::Medium)]));
        let high = |id| report(2, Some(&[(id, Severity::High)]));
        for (reports, now, passes, text) in [
            (vec![clean()], 6 * DAY, true, "no vulnerability above"),
            (vec![clean()], 6 * DAY + 1, false, "older than 5d"),
            (vec![clean()], 0, false, "in the future"),
            (vec![clean(), high("Y")], 3 * DAY, false, "Y (high)"),
            (vec![high("X")], 4 * DAY - 1, true, "except X"),
            (vec![high("X")], 4 * DAY, false, "exception expired"),
            (vec![clean(), report(2, None)], 3 * DAY, false, "empty or malformed"),
            (vec![Statement { subjects: vec![], ..clean() }], DAY, false, "no trusted report"),
            (vec![Statement { predicate_type: "x".into(), ..clean() }], DAY, false, "no trusted"),
        ] {
            let found = judged(&policy, attested(reports), now);
            assert!(found.0 == passes && found.1.contains(text), "{text}: {found:?}");
        }
    }

    #[test]
    fn a_builder_matches_whole_or_without_its_version() {
        let policy = Supply { builders: vec!["ci/a".into(), "ci/b@1".into()], ..Supply::NONE };
        for (id, passes) in
            [("ci/a@2", true), ("ci/b@1", true), ("ci/b@2", false), ("ci/ab", false)]
        {
            let built = Statement { builder: Some(id.into()), ..statement(PROVENANCE_TYPES[0]) };
            assert_eq!(judged(&policy, attested(vec![built]), 0).0, passes, "{id}");
        }
    }
}
