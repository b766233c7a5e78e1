//! `levelhead logs`: a node's own output, from files of this machine or, where its provider keeps it elsewhere, from
//! there (`logs_elsewhere`); where it keeps none, from the node's agent (`logs_agent`).

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use driver::{Offline, config::ProviderDecl};
use executor::{
    output::{More, OutputReader, older},
    seam::ProviderPlace,
    secret::Secrets,
};
use reconciler_core::id::{LogicalNodeId, ProviderName};

use super::{
    context::Context,
    exit::{Exit, Failure, Outcome},
    logs_agent,
    logs_elsewhere::{self, Wish},
    logs_shown::{nothing_written, show},
    out,
    signals::{Stops, exit_of},
};

/// Time between two looks at the files.
const PERIOD: Duration = Duration::from_millis(200);

/// Prints the output of `slot`, without the secrets of its group.
pub(crate) async fn run(context: &Context, slot: &str, follow: bool, lines: usize) -> Outcome {
    let slot: LogicalNodeId = slot.parse().map_err(|error: reconciler_core::id::IdError| {
        Failure::new(Exit::Invalid, error.to_string())
    })?;
    let secrets = known_secrets(context, &slot)?;
    let mut stops = Stops::listen()?;
    let mut read: BTreeMap<PathBuf, (OutputReader, bool)> = BTreeMap::new();
    if paths(context, &slot).is_empty() {
        let elsewhere = logs_elsewhere::run(context, &slot, Wish { follow, lines }, &secrets);
        let printed = tokio::select! {
            reason = stops.requested() => return Ok(exit_of(reason)),
            printed = elsewhere => printed?,
        };
        let by_agent = logs_agent::run(context, &slot, Wish { follow, lines });
        let printed = printed
            || tokio::select! {
                reason = stops.requested() => return Ok(exit_of(reason)),
                printed = by_agent => printed?,
            };
        if !follow {
            let nothing = || Failure::new(Exit::Invalid, format!("{slot} has no output"));
            return if printed { Ok(Exit::Done) } else { Err(nothing().hint("levelhead status")) };
        }
    }
    let mut wrote = false;
    loop {
        let paths = paths(context, &slot);
        // What a rotation kept is read with the file that it was a part of.
        for path in paths.iter().filter(|path| paths.iter().all(|other| older(other) != **path)) {
            let is_new = !read.contains_key(path);
            let begin = || (OutputReader::new(path.clone(), &secrets), false);
            let (file, is_named) = read.entry(path.clone()).or_insert_with(begin);
            let More { text, missed } = file.more().map_err(|error| {
                Failure::new(Exit::Unavailable, format!("cannot read {}: {error}", path.display()))
            })?;
            if missed {
                out::note(format!("== {}: lines were rotated away unread", path.display()));
            }
            let text = if follow { text } else { text + &file.finish() };
            wrote |= !text.is_empty();
            let text = if is_new { last_lines(&text, lines) } else { &text };
            show(context, path, text, !*is_named);
            *is_named |= !text.is_empty();
        }
        if !follow && !wrote {
            nothing_written(&slot);
        }
        if !follow || out::nobody_reads() {
            return Ok(Exit::Done);
        }
        tokio::select! {
            reason = stops.requested() => return Ok(exit_of(reason)),
            () = tokio::time::sleep(PERIOD) => {}
        }
    }
}

/// What the nodes of `slot`'s group may have been given; refuses where that cannot be known here.
fn known_secrets(context: &Context, slot: &LogicalNodeId) -> Result<Secrets, Failure> {
    let secrets = Secrets::new(context.base_dir());
    Offline::open(&context.paths)?.expect_secrets(&secrets);
    match secrets.withheld(&slot.group) {
        None => Ok(secrets),
        Some(why) => {
            let text = format!("the output of {slot} may show a secret that is not known here");
            let failure = Failure { details: vec![why], ..Failure::new(Exit::Refused, text) };
            Err(failure.hint("run this command where the secret can be had"))
        }
    }
}

fn paths(context: &Context, slot: &LogicalNodeId) -> Vec<PathBuf> {
    let base_dir = context.base_dir();
    let of = |(name, decl): (&ProviderName, &ProviderDecl)| {
        let (state_dir, base_dir) = (context.paths.provider(name), base_dir.clone());
        let place = ProviderPlace { state_dir, base_dir, secrets: Secrets::default() };
        let factory = context.catalogue.get(&decl.kind);
        factory.map(|factory| factory.log_paths(&place, slot)).unwrap_or_default()
    };
    context.loaded.providers.iter().flat_map(of).collect()
}

/// The last `lines` lines of `text`.
fn last_lines(text: &str, lines: usize) -> &str {
    let len: usize = text.split_inclusive('\n').rev().take(lines).map(str::len).sum();
    text.get(text.len() - len..).unwrap_or_default()
}
