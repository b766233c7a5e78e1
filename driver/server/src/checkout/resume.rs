//! Gives a recovered driver its providers and secrets, for `driver -d`. It deploys nothing.
//!
//! A secret that is missing or outdated is left out, because a node that waits for it does less harm than
//! one that starts with a wrong key. The command can be repeated until the server has them all.

use std::collections::BTreeSet;

use driver_config::{delivered::SecretValues, run_variables::name_of};
use executor_secret::{variables::Variables, written};
use reconciler_core::{desired::ClusterShape, tree::CollectTree as _};

use super::{Checkout, delivery, keys::Fleet, server::Server, variables};
use crate::{
    code,
    error::{Outcome, cannot},
    front_end::Context,
    hosts,
    messages::Request,
    remote_command::RemoteCommand,
};

impl Checkout {
    pub(super) fn resume(
        &self,
        context: &Context,
        server: &mut Server,
        fleet: &Fleet<'_>,
    ) -> Outcome<u8> {
        let mut command = self.remote_command(server)?;
        delivery::send(&*self.front_end, context, server, &mut command, None)?;
        command.notes.clear();
        let lacking = match &server.greeting.live {
            Some(live) => gather(context, server, live, &mut command)?,
            None => BTreeSet::new(),
        };
        if let Some(live) = server.greeting.live.clone()
            && let Err(failure) =
                delivery::send_inputs(&*self.front_end, server, &context.base_dir(), &live)
        {
            self.front_end.note(&format!("warning: {}", failure.message));
        }
        server.tell(&Request::Prepare(Box::new(command)))?;
        fleet.authorise(server, &hosts::targets(fleet.providers), true)?;
        server.tell(&Request::Resume { is_whole: lacking.is_empty() })?;
        if !lacking.is_empty() {
            let names = Vec::from_iter(lacking).join(", ");
            self.front_end
                .note(&format!("warning: nodes that need these cannot start or restart: {names}"));
            self.front_end.note(
                "note: correct your env files and repeat this command, or add `--env-file FILE` with an `env export`",
            );
        }
        self.execute(server)
    }
}

/// The names and values in the checkout's env files, and then those of `--env-file`.
fn offered(
    context: &Context,
    files: impl Iterator<Item = String>,
) -> Outcome<Vec<(String, String)>> {
    let mut all = Vec::new();
    let given = context.inputs().env_files.iter().map(|path| path.to_string_lossy().into_owned());
    for file in files.chain(given).filter(|file| context.base_dir().join(file).exists()) {
        let mut read = Variables::new([]);
        let names = read.read(&context.base_dir(), &file).map_err(std::io::Error::other);
        for name in names.map_err(cannot("read an env file"))? {
            if let Some(Ok(value)) = read.in_files(&name).map(|variable| &variable.value) {
                all.push((name, value.clone()));
            }
        }
    }
    Ok(all)
}

/// Gives `command` the secrets and variables of `live`. Returns a description of each that it lacks.
fn gather(
    context: &Context,
    server: &Server,
    live: &ClusterShape,
    command: &mut RemoteCommand,
) -> Outcome<BTreeSet<String>> {
    let Some(resolved) = context.resolved() else { return Ok(BTreeSet::new()) };
    let mut stored = variables::read(
        context,
        resolved,
        &server.greeting.variables,
        &mut RemoteCommand::default(),
    )?;
    let offered =
        offered(context, stored.wiring.files().into_iter().map(|(path, _)| path.to_owned()))?;
    let values_of = |name: &str| -> Vec<&String> {
        offered.iter().filter(|(known, _)| known == name).map(|(_, value)| value).collect()
    };

    let mut lacking = BTreeSet::new();
    let releases = &live.origin().releases;
    let newest = releases.values.newest();
    for name in &newest.set_by_hand {
        // An export has been imported by now, and wins over the other files.
        if stored.values.by_hand.contains_key(name) {
            continue;
        }
        match values_of(name).last() {
            Some(value) => stored.values.set(name, value),
            None => drop(lacking.insert(format!("{name} (missing)"))),
        }
    }
    stored.values.overriding =
        &newest.overriding & &stored.values.by_hand.keys().cloned().collect_tree();

    // The checkout's files may have edits that the run has never taken.
    stored.values.correct_by(&releases.env_files());

    let fingerprints = server.greeting.lost_secrets.clone().unwrap_or_default();
    let mut needed = code::secrets(live.groups().map(|group| &*group.spec));
    needed.extend(code::run_secrets(live).chain(stored.of_driver.iter().cloned()));
    let all: BTreeSet<_> = &code::all_secrets(live) | &needed;
    let mut own = SecretValues::read(
        all.iter().filter(|secret| !command.secrets.has(secret)).cloned(),
        &context.base_dir(),
    );
    own.update(&command.secrets);
    own.update(&SecretValues::read_owned(&all, &context.base_dir(), &stored.owned()));
    let mut good = BTreeSet::new();
    for secret in all {
        let name = name_of(&secret);
        let is_current = |value: &str| !fingerprints.is_outdated(live.uuid, &secret, value);
        if own.value_of(&secret).is_some_and(is_current) {
            good.insert(secret);
        } else if let Some(value) = values_of(name).into_iter().rfind(|value| is_current(value)) {
            stored.values.rotate(name, value);
            own.insert(secret.clone(), Ok(value.clone()));
            good.insert(secret);
        } else if needed.contains(&secret) {
            let is_missing = !own.has(&secret) && values_of(name).is_empty();
            let state = if is_missing { "missing" } else { "outdated" };
            let shown = if name.is_empty() { secret.to_string() } else { name.to_owned() };
            lacking.insert(format!("{shown} ({state})"));
        }
    }
    own.retain(|secret| good.contains(secret));
    command.secrets = own;
    command.variables = lacking.is_empty().then_some(stored);
    Ok(lacking)
}

/// Names the secrets with which a deploy would replace those that the lost server had.
pub(super) fn warn_of_outdated(server: &Server, sent: &SecretValues) -> Option<String> {
    let (fingerprints, live) =
        server.greeting.lost_secrets.as_ref().zip(server.greeting.live.as_ref())?;
    let outdated = sent.references().filter(|secret| {
        sent.value_of(secret)
            .is_some_and(|value| fingerprints.is_outdated(live.uuid, secret, value))
    });
    let names: BTreeSet<_> = outdated.map(written::named).collect_tree();
    let names = Vec::from_iter(names).join(", ");
    (!names.is_empty()).then(|| {
        format!("warning: the lost server had other values, so these may be outdated: {names}")
    })
}
