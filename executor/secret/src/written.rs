//! Finds the credentials that a file writes out in its commands, which may repeat them in output.

use std::collections::{BTreeMap, BTreeSet};

use executor_util::placeholder;
use reconciler_model::{
    desired::{ClusterShape, NodeSpec, ProbeCheck, SecretRef},
    redact::{MARK, arguments},
};

use super::credential::{has_token, is_credential_variable, is_in_header, values};

/// The credentials in every command, probe header and `matrix` of `shape`.
pub fn in_shape(shape: &ClusterShape) -> Vec<String> {
    let mut found = Vec::new();
    for group in shape.groups() {
        found.extend(in_spec(&group.spec));
        found.extend(group.policy.hooks.declared().flat_map(|(_, hook)| in_command(&hook.argv)));
        for (_, probe) in group.policy.probes.declared() {
            if let ProbeCheck::Exec { argv } = &probe.check {
                found.extend(in_command(argv));
            }
        }
        let Some(settings) = shape.settings(&group.group) else { continue };
        let mut of_trials = BTreeSet::new();
        for (name, value) in settings.trials.iter().flat_map(|trial| &trial.values) {
            of_trials.extend(in_variable(name, value));
        }
        found.extend(of_trials.into_iter().map(str::to_owned));

        if let Some(autoscale) = &settings.autoscale {
            found.extend(in_command(autoscale.command.as_deref().unwrap_or_default()));
        }
        for (name, value) in settings.probes.values().flat_map(|options| &options.headers) {
            if is_in_header(name, value) && placeholder::find(value).next().is_none() {
                // The credential follows a scheme such as `Bearer`.
                found.extend(value.split_whitespace().next_back().map(str::to_owned));
            }
        }
    }
    for http in shape.services().filter_map(|(_, service)| service.http.as_ref()) {
        found.extend(http.options.basic_auth.iter().flat_map(in_reference));
    }
    let run = shape.run_settings();
    found.extend(run.backups.values().flat_map(|backup| in_command(&backup.after)));
    found.extend(run.backups.values().flat_map(|backup| in_command(&backup.before)));
    if let Some(notify) = &run.notify {
        found.extend(in_command(notify.command.as_deref().unwrap_or_default()));
        for (_, reference) in notify.secrets() {
            found.extend(in_reference(reference));
        }
    }
    found
}

/// The credentials in the commands of `spec`, including those of its `cmd:` secrets.
pub fn in_spec(spec: &NodeSpec) -> Vec<String> {
    let mut found: Vec<_> = spec.commands().iter().flat_map(|argv| in_command(argv)).collect();
    found.extend(spec.all_secrets().secret_env.values().flat_map(in_reference));
    found
}

pub fn in_command(argv: &[impl AsRef<str>]) -> Vec<String> {
    let mut before = ["", ""];
    argv.iter().flat_map(|word| values(word.as_ref(), &mut before)).map(str::to_owned).collect()
}

fn in_variable<'a>(name: &str, value: &'a str) -> Vec<&'a str> {
    if is_credential_variable(name, value) || has_token(value) {
        vec![value]
    } else {
        values(value, &mut ["", ""])
    }
}

/// The value of a variable of a `matrix`, for display.
pub fn shown_value(name: &str, value: &str) -> String {
    let found = in_variable(name, value);
    found.into_iter().fold(value.to_owned(), |shown, credential| shown.replace(credential, MARK))
}

/// The values of a trial, for display.
pub fn shown_values(trial: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut shown = trial.clone();
    for (name, value) in &mut shown {
        *value = shown_value(name, value);
    }
    shown
}

fn in_reference(reference: &SecretRef) -> Vec<String> {
    in_command(reference.command().as_slice())
}

/// The text of `reference` for display. The command of a `cmd:` may have a credential of its own.
pub fn shown(reference: &SecretRef) -> String {
    let Some(line) = reference.command() else { return reference.to_string() };
    let argv = shell_words::split(line).unwrap_or_else(|_unclosed| vec![line.to_owned()]);
    let words = arguments(argv.iter().map(|word| if has_token(word) { MARK } else { word }));
    let redacted = words.collect::<Vec<_>>().join(" ");
    if redacted.contains(MARK) { format!("cmd:{redacted}") } else { reference.to_string() }
}

/// Like [`shown`], without the env files of a variable.
pub fn named(reference: &SecretRef) -> String {
    match reference {
        SecretRef::Env(text) if reference.command().is_none() => {
            format!("env:{}", crate::variables::EnvReference::name_of(text))
        }
        SecretRef::Env(_) | SecretRef::File(_) => shown(reference),
    }
}

#[cfg(test)]
mod tests {
    use reconciler_model::desired::{BootSpec, DesiredNodeShape, JoinMode};

    use super::*;

    #[test]
    fn credential_in_the_command_of_a_sidecar_is_found_and_not_shown() {
        let pod = r#"{"initContainers":[{"args":["say \"a\\","--password","made-up"]}]}"#;
        let spec = NodeSpec {
            role: "worker".to_owned(),
            provider: "cluster".parse().unwrap(),
            shape: DesiredNodeShape::default(),
            boot: BootSpec::default(),
            join: JoinMode::None,
        };
        let spec = spec.with_provider_settings("kubernetes", [("spec".to_owned(), pod.to_owned())]);
        assert_eq!(in_spec(&spec), ["made-up"]);
        let redacted = spec.with_stored_commands_redacted();
        let (_, json) = redacted.provider_settings("kubernetes").next().unwrap();
        assert_eq!(json, pod.replace("made-up", MARK));
    }

    #[test]
    fn value_of_a_trial_is_shown_without_its_credential() {
        for (name, value, shown) in [
            ("API_TOKEN", "made-up", MARK),
            ("HUB", "hf_madeupmadeupmadeupmadeupmadeup", MARK),
            ("DB", "postgres://app:made-up@db/a", "postgres://app:[redacted]@db/a"),
            ("MAX_TOKENS", "512", "512"),
            ("TOKENIZER", "bpe", "bpe"),
            ("LR", "1e-3", "1e-3"),
        ] {
            assert_eq!(shown_value(name, value), shown, "{name}");
        }
    }

    #[test]
    fn reference_is_shown_as_written_unless_it_has_a_credential() {
        for text in ["env:API_TOKEN", "file:keys/password", "cmd:pass show 'shop db'"] {
            assert_eq!(shown(&text.parse().unwrap()), text);
        }
        assert_eq!(shown(&"cmd:get --token 'a b'".parse().unwrap()), "cmd:get --token [redacted]");
    }
}
