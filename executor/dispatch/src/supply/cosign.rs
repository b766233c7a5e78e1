//! Collects the evidence for an image by running `cosign`.

use std::{ffi::OsString, io, path::Path, process::Stdio, sync::Arc, time::Duration};

use executor_kit::registry::{reference::Reference, settings::Settings};
use executor_util::task::{SpawnBoxed as _, spawn_blocking};
use reconciler_model::supply::{Claim, Evidence, Identity, SignedBy, Supply};
use tokio::{process::Command, sync::Semaphore, task::JoinSet, time::timeout};

use super::parse;

const TIMEOUT: Duration = Duration::from_secs(45);
/// The most `cosign` processes for one image.
const PARALLELISM: usize = 4;
/// Selects the format of cosign 2, which cosign 3 ignores once an image has anything in its own.
const OLD_FORMAT: &str = "--new-bundle-format=false";
/// Parts of the messages with which `cosign` reports a problem of the network or the registry.
const OUTAGES: [&str; 10] = [
    "dial tcp",
    "connection re",
    "timeout",
    "deadline exceeded",
    ": EOF",
    "unexpected EOF",
    "TOOMANYREQUESTS",
    "status code 429",
    "status code 5",
    "UNAVAILABLE",
];

/// The reason that there is no evidence, or only a part of it.
#[derive(Debug)]
pub(super) struct Unchecked {
    pub(super) why: String,
    pub(super) is_transient: bool,
}

impl Unchecked {
    pub(super) const fn new(why: String, is_transient: bool) -> Self {
        Self { why, is_transient }
    }
}

/// Collects what the signers of `policy` have signed about `image`, which names a digest. Key files
/// are relative to `base`.
pub(super) async fn collect(
    policy: &Supply,
    base: &Path,
    image: &str,
) -> Result<Evidence, Unchecked> {
    let mut signers = Vec::new();
    for file in &policy.key_files {
        signers.push(key(base, file, policy.skips_log).await);
    }
    signers.extend(policy.identities.iter().map(identity));
    let (mut calls, turns) = (JoinSet::new(), Arc::new(Semaphore::new(PARALLELISM)));
    for (nth, (_, flags)) in signers.iter().enumerate().filter(|(_, it)| it.0.problem.is_none()) {
        for kind in policy.predicate_types().into_iter().map(Some).chain([None]) {
            let commands =
                [None, Some(OLD_FORMAT)].map(|format| command(flags, format, kind, image));
            let turns = Arc::clone(&turns);
            calls.spawn_boxed(async move {
                let _turn = turns.acquire().await;
                (nth, run_both(commands, kind.is_some()).await)
            });
        }
    }
    let mut evidence = Evidence::default();
    evidence.signers = signers.into_iter().map(|(signer, _)| signer).collect();
    while let Some(ended) = calls.join_next().await {
        let (nth, part) = ended.map_err(|error| Unchecked::new(error.to_string(), true))?;
        let (mut part, signer) = (part?, &mut evidence.signers[nth]);
        signer.claims.append(&mut part.claims);
        signer.statements.append(&mut part.statements);
        signer.problem = signer.problem.take().or(part.problem);
    }
    Ok(evidence)
}

/// A signer with a key, and its flags. A key that cannot be read has signed nothing.
async fn key(base: &Path, file: &str, skips_log: bool) -> (SignedBy, Vec<OsString>) {
    // tidy: reads a PEM file
    // With a leading directory, cosign never takes the name for the URL of a key service.
    let path = Path::new(".").join(base).join(file);
    let mut signer = SignedBy::default();
    file.clone_into(&mut signer.name);
    match tokio::fs::read_to_string(&path).await {
        Ok(pem) if pem.contains("PRIVATE KEY-----") => {
            signer.problem = Some("this is a private key; name the public one".to_owned());
        }
        Ok(pem) => {
            let body: String =
                pem.split("-----").nth(2).unwrap_or(&pem).split_whitespace().collect();
            signer.fingerprint = parse::sha256(body.as_bytes());
        }
        Err(error) => {
            let shown = std::path::absolute(&path).unwrap_or_else(|_unknown| path.clone());
            let is_missing = error.kind() == io::ErrorKind::NotFound;
            let why = if is_missing { "it does not exist".to_owned() } else { error.to_string() };
            signer.problem = Some(format!("cannot read the file {}, {why}", shown.display()));
        }
    }
    let mut flags = vec!["--key".into(), path.into_os_string()];
    flags.push(format!("--insecure-ignore-tlog={skips_log}").into());
    (signer, flags)
}

fn identity(identity: &Identity) -> (SignedBy, Vec<OsString>) {
    let Identity { issuer, subject, .. } = identity;
    let mut signer = SignedBy::default();
    signer.name.clone_from(subject);
    signer.fingerprint = parse::sha256(format!("{issuer}\n{subject}").as_bytes());
    let who = if identity.is_regexp {
        format!("--certificate-identity-regexp=^(?:{subject})$")
    } else {
        format!("--certificate-identity={subject}")
    };
    (signer, vec![who.into(), format!("--certificate-oidc-issuer={issuer}").into()])
}

/// The command that verifies the attestations of type `kind`, or else the signatures.
fn command(flags: &[OsString], format: Option<&str>, kind: Option<&str>, image: &str) -> Command {
    let mut command = Command::new("cosign");
    match kind {
        Some(kind) => command.args(["verify-attestation", "--type", kind]),
        None => command.arg("verify"),
    };
    command.args(flags).args(format).args(["--output=json", "--", image]);
    // This adds to the system's authorities, which cosign also finds in their directory.
    if let Some(authority) = Settings::of_user().authorities(Reference::parse(image).host).first() {
        command.env("SSL_CERT_FILE", authority);
    }
    command.stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// Verifies the current format, and the older one too if that does not give what is wanted.
async fn run_both(
    [current, older]: [Command; 2],
    is_attestation: bool,
) -> Result<SignedBy, Unchecked> {
    let is_found = |part: &SignedBy| {
        !part.statements.is_empty() || part.claims.iter().any(Claim::is_signature)
    };
    let first = run(current, is_attestation).await?;
    if is_found(&first) {
        return Ok(first);
    }
    let second = run(older, is_attestation).await?;
    Ok(if is_found(&second) { second } else { first })
}

/// Runs `command`, and returns what it has verified.
async fn run(mut command: Command, is_attestation: bool) -> Result<SignedBy, Unchecked> {
    // tidy: reads the output of cosign
    let output = match timeout(TIMEOUT, command.output()).await {
        Ok(Ok(output)) => output,
        Ok(Err(error)) if error.kind() == io::ErrorKind::NotFound => {
            return Err(Unchecked::new(
                "`cosign` is not on the PATH; install it".to_owned(),
                false,
            ));
        }
        Ok(Err(error)) => {
            return Err(Unchecked::new(format!("cannot run `cosign`: {error}"), true));
        }
        Err(_elapsed) => {
            return Err(Unchecked::new(format!("`cosign` took longer than {TIMEOUT:?}"), true));
        }
    };
    let mut part = SignedBy::default();
    if !output.status.success() {
        let why = reason(&String::from_utf8_lossy(&output.stderr));
        if output.status.code().is_none() || OUTAGES.iter().any(|sign| why.contains(sign)) {
            return Err(Unchecked::new(format!("`cosign` could not check it: {why}"), true));
        }
        // Most images lack most types of attestation.
        part.problem = (!is_attestation).then(|| reworded(&why));
        return Ok(part);
    }
    let parsing = spawn_blocking(move || {
        if is_attestation {
            part.statements = parse::statements(&output.stdout);
        } else {
            part.claims = parse::claims(&output.stdout);
        }
        part
    });
    parsing.await.map_err(|error| Unchecked::new(error.to_string(), true))
}

/// Rewords the messages of `cosign` that are unclear, or that redaction would take for a secret.
fn reworded(why: &str) -> String {
    // tidy: reads the output of cosign
    if why.contains("accepted signatures do not match threshold") {
        return "no signature or attestation matches this key".to_owned();
    }
    if why.contains("trusted root is required") {
        return "Sigstore cannot be reached to check its transparency log; for signatures that are \
                in no log, set `transparency_log = false`".to_owned();
    }
    why.replace("public key: ", "public key, ")
}

/// The error in `stderr`. The rest of it is never shown, because it claims checks that did not run.
fn reason(stderr: &str) -> String {
    // tidy: reads the output of cosign
    let line = stderr.lines().find_map(|line| line.strip_prefix("Error: "));
    line.unwrap_or("it ended without a reason")
        .trim_end_matches([' ', ':'])
        .chars()
        .take(300)
        .collect()
}
