//! The exec provider passes secrets only to calls that start something, and redacts them from
//! errors.

use std::{fs, os::unix::fs::PermissionsExt as _, sync::Arc, time::Duration};

use executor_exec::ExecFactory;
use executor_plugin::{ProviderFactory, ProviderOptions, StartRequest};
use executor_testing::{FENCE, request, slot};
use reconciler_core::{
    effect::{Certainty, FailureClass, NodeRequest},
    id::SessionId,
    observed::{Endpoint, ProviderMetadata},
};
use serde_json::{Value, json};

use crate::support::{Fixture, LEASED, context};

const CANARY: &str = "cAnArY/7f\"3+91";

/// A program that saves each request to `request`. It runs `response` for every call except a
/// create.
fn echo(response: &str) -> Fixture {
    let script = format!(
        "cat > request.$$\nmv request.$$ request\ncall=$(grep -o '\"call\":\"[a-z-]*\"' request)\n\
         case $call in *create-lease*) echo '{LEASED}';; *) {response};; esac\n"
    );
    let fx = Fixture::with(&script, &[("secrets", json!(true))]);
    let key = fx.directory.path().join("key");
    fs::write(&key, CANARY).unwrap();
    fs::set_permissions(key, fs::Permissions::from_mode(0o600)).unwrap();
    fx
}

fn request_with_secret() -> NodeRequest {
    let mut request = request(&slot(0));
    let spec = Arc::make_mut(&mut request.spec);
    spec.boot.secret_env.insert("API_TOKEN".into(), "file:key".parse().unwrap());
    request
}

async fn start(fx: &Fixture) -> Result<ProviderMetadata, reconciler_core::effect::EffectFailure> {
    let lease =
        fx.provider.create_lease(&context(FENCE), &request_with_secret()).await.unwrap().lease;
    let sent: Value = serde_json::from_str(&fx.file("request").unwrap()).unwrap();
    assert!(sent.get("secrets").is_none(), "a create gets no secrets");
    let start = StartRequest {
        request: request_with_secret(),
        lease,
        endpoint: Endpoint { host: "h".into(), ports: Arc::default() },
        session: SessionId::new(1),
        timeout: Duration::from_secs(20),
    };
    fx.provider.start_bootstrap(&context(FENCE), &start, Arc::new(|_| {})).await
}

/// The value is passed on standard input only. A handle is data, so it is kept exactly as the
/// program gave it.
#[tokio::test]
async fn program_gets_secrets_and_its_handle_is_not_rewritten() {
    let fx = echo(
        r#"v=$(grep -o '"API_TOKEN":"[^}]*"' request | cut -c14- | rev | cut -c2- | rev)
        printf '{"ok": {"handle": {"%s": "is %s"}}}' "$v" "$v""#,
    );
    let handle = start(&fx).await.unwrap();
    let sent: Value = serde_json::from_str(&fx.file("request").unwrap()).unwrap();
    assert_eq!(sent["secrets"], json!({"API_TOKEN": CANARY}));
    assert!(!sent["spec"].to_string().contains("cAnArY"));
    assert_eq!(handle.get(CANARY), Some(format!("is {CANARY}").as_str()), "{handle:?}");
}

#[tokio::test]
async fn secrets_are_redacted_from_error_output() {
    let fx = echo("cat request >&2; exit 3");
    let failure = start(&fx).await.unwrap_err();
    let message = failure.message.as_str();
    assert!(message.contains("[redacted]") && !message.contains("cAnArY"), "{message}");
}

#[tokio::test]
async fn missing_secret_fails_the_start_without_a_call() {
    let fx = echo("echo never");
    fs::remove_file(fx.directory.path().join("key")).unwrap();
    let failure = start(&fx).await.unwrap_err();
    assert_eq!((failure.certainty, failure.class), (Certainty::Definite, FailureClass::Auth));
    let sent = fx.file("request").unwrap();
    assert!(!sent.contains("start-bootstrap"), "{sent}");
}

/// The capability is part of the digest, and so of every plan's hash.
#[test]
fn secrets_option_enables_the_capability() {
    let options = |more: &[(&str, Value)]| -> ProviderOptions {
        let base = [("program", json!("./p"))];
        let all = base.iter().chain(more);
        all.map(|(key, value)| ((*key).to_owned(), value.clone())).collect()
    };
    let plain = ExecFactory.capabilities(&options(&[]));
    let enabled = ExecFactory.capabilities(&options(&[("secrets", json!(true))]));
    assert!(!plain.secrets && enabled.secrets);
    assert!(!plain.digest_text().contains("secrets"), "without secrets the digest is unchanged");
    assert!(enabled.digest_text().ends_with(" secrets=true"));
}
