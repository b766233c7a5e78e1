//! Finds the digest that a node will run, and checks it.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex},
};

use executor_kit::registry::reference::Reference;
use executor_plugin::{ImageRequest, Preflight, Provider};
use executor_util::{mutex::locked, task};
use reconciler_model::{
    effect::{EffectFailure, FailureClass},
    id::ProviderName,
    supply::{Finding, ImageVerdict, Supply},
};

use super::{
    cosign::{self, Unchecked},
    subject::Subject,
};
use crate::Now;

const PIN: &str = "name it as IMAGE@sha256:DIGEST";

/// Checks images against a policy. It changes nothing and caches nothing. Clones share their checks.
#[derive(Clone)]
pub struct Verifier {
    providers: Arc<BTreeMap<ProviderName, Arc<dyn Provider>>>,
    base_dir: PathBuf,
    now: Now,
    added: Arc<Mutex<Vec<Arc<dyn Preflight>>>>,
}

impl Verifier {
    /// A verifier that resolves tags at `providers`, and finds key files from `base_dir`.
    pub fn new(
        providers: BTreeMap<ProviderName, Arc<dyn Provider>>,
        base_dir: PathBuf,
        now: Now,
    ) -> Self {
        Self { providers: Arc::new(providers), base_dir, now, added: Arc::default() }
    }

    /// Adds [`Preflight::check_image`] to every later check.
    pub fn add(&self, check: Arc<dyn Preflight>) {
        locked(&self.added).push(check);
    }

    /// Checks `subjects` in a new task, and calls `then` with their verdicts. With no subjects, it
    /// is called immediately.
    pub fn spawn(
        &self,
        (policy, subjects): (Supply, Vec<Subject>),
        then: impl FnOnce(Vec<ImageVerdict>) + Send + 'static,
    ) {
        if subjects.is_empty() {
            return then(Vec::new());
        }
        let verifier = self.clone();
        task::spawn(async move { then(verifier.verify_all(&policy, &subjects).await) });
    }

    /// The verdict of each subject. Groups that share an image share one check.
    pub async fn verify_all(&self, policy: &Supply, subjects: &[Subject]) -> Vec<ImageVerdict> {
        let mut all: Vec<ImageVerdict> = Vec::new();
        for subject in subjects {
            let verdict = self.verify(policy, subject, &all).await;
            all.push(verdict);
        }
        all
    }

    /// Checks one image, unless `earlier` has a verdict of it.
    pub(super) async fn verify(
        &self,
        policy: &Supply,
        subject: &Subject,
        earlier: &[ImageVerdict],
    ) -> ImageVerdict {
        let (group, image) = (subject.group.clone(), subject.image());
        let blank = ImageVerdict::new(group, subject.request.revision, image.to_owned());
        let digests = match self.digests(policy, subject).await {
            Ok(digests) => digests,
            Err(unchecked) => return failed(blank, "digest", unchecked),
        };
        let mut verdict = blank.clone();
        // An engine may know one image under several digests, of which only one is signed.
        for digest in digests {
            let same =
                |it: &&ImageVerdict| it.image == image && it.digest.as_ref() == Some(&digest);
            if let Some(known) = earlier.iter().find(same) {
                verdict.clone_from(known);
                (verdict.group, verdict.revision) = (blank.group.clone(), blank.revision);
            } else {
                verdict = self.verify_digest(policy, blank.clone(), digest).await;
            }
            if verdict.is_allowed() {
                break;
            }
        }
        verdict
    }

    async fn verify_digest(
        &self,
        policy: &Supply,
        mut verdict: ImageVerdict,
        digest: String,
    ) -> ImageVerdict {
        let exact = format!("{}@{digest}", Reference::parse(&verdict.image).name);
        verdict.digest = Some(digest.clone());
        if policy.digests_only {
            verdict.findings.push(Finding::new("digest", Ok("named by its digest".to_owned())));
        }
        match cosign::collect(policy, &self.base_dir, &exact).await {
            Ok(evidence) => verdict.findings.extend(policy.judge(&digest, &evidence, (self.now)())),
            Err(unchecked) => return failed(verdict, "cosign", unchecked),
        }
        let added = locked(&self.added).clone();
        for check in added {
            if let Some(result) = check.check_image(&exact).await {
                verdict.findings.push(Finding::new(check.name(), result));
            }
        }
        verdict
    }

    /// The digests of the image that will run. There is at least one.
    async fn digests(&self, policy: &Supply, subject: &Subject) -> Result<Vec<String>, Unchecked> {
        if let Some(digest) = subject.pinned() {
            return Ok(vec![digest.to_owned()]);
        }
        let demanded = policy.digests_only.then_some("`images = \"digests\"` allows no tag");
        if let Some(why) = demanded.or(subject.needs_digest) {
            return Err(Unchecked::new(format!("{why}; {PIN}"), false));
        }
        let unknown = || {
            let why = "the image is not from a registry, or its provider does not lock tags";
            Unchecked::new(format!("no digest is known, because {why}; {PIN}"), false)
        };
        let provider = self.providers.get(&subject.request.provider).ok_or_else(unknown)?;
        let id = match &subject.found {
            Some(found) => found.clone(),
            None => provider.image(&subject.request).await,
        };
        let id = id.map_err(|failure| unresolved(&failure))?;
        let digests = provider.image_digests(subject.image(), id.as_deref()).await;
        let digests = digests.map_err(|failure| unresolved(&failure))?;
        if digests.is_empty() { Err(unknown()) } else { Ok(digests) }
    }
}

fn unresolved(failure: &EffectFailure) -> Unchecked {
    // tidy: reads a released type that has no other field for it, to shorten a message
    let is_transient =
        failure.class != FailureClass::Invalid && !ImageRequest::is_unlocked(failure);
    let message = failure.message.as_str();
    let why = message.split_once(" is not locked: ").map_or(message, |(_, why)| why);
    Unchecked::new(format!("no digest is known ({why})"), is_transient)
}

fn failed(mut verdict: ImageVerdict, check: &str, unchecked: Unchecked) -> ImageVerdict {
    verdict.findings.push(Finding::new(check, Err(unchecked.why)));
    verdict.is_transient = unchecked.is_transient;
    verdict
}
