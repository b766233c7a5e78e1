//! `levelhead token`: manages access tokens for the network API.

use std::{collections::BTreeSet, path::PathBuf};

use clap::Subcommand;
use driver_api::{Grant, Token, Tokens};
use driver_controller::system_clock;
use reconciler_core::tree::CollectTree as _;
use tui_session::{
    args::flags::FileFlag,
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print, style,
    },
    token_error::failure,
};

#[derive(Debug, Subcommand)]
pub(crate) enum TokenVerb {
    /// Create a token and print it once.
    Add {
        /// Name of the token. Changes made with it are recorded under this name.
        name: String,
        /// Allow reading and planning, but no changes.
        #[arg(long)]
        read_only: bool,
        /// Also allow `logs`, `exec` or both, separated by a comma.
        #[arg(long, value_name = "GRANTS", value_delimiter = ',')]
        allow: Vec<Grant>,
        #[command(flatten)]
        file: FileFlag,
    },
    /// Let a token or a client certificate read logs or run commands.
    Grant {
        /// Name of the token, or a name for the certificate.
        name: String,
        /// Add `logs`, `exec` or both, separated by a comma.
        #[arg(
            long,
            value_name = "GRANTS",
            value_delimiter = ',',
            required_unless_present = "deny"
        )]
        allow: Vec<Grant>,
        /// Remove these grants.
        #[arg(long, value_name = "GRANTS", value_delimiter = ',')]
        deny: Vec<Grant>,
        /// The client certificate (PEM) that gets the grants.
        #[arg(long, value_name = "FILE")]
        cert: Option<PathBuf>,
        #[command(flatten)]
        file: FileFlag,
    },
    /// List the names and permissions of all tokens.
    List {
        #[command(flatten)]
        file: FileFlag,
    },
    /// Revoke a token, or the grants of a certificate, immediately.
    Revoke {
        /// Name of the token.
        name: String,
        #[command(flatten)]
        file: FileFlag,
    },
}

pub(crate) fn run(context: &Context, verb: &TokenVerb) -> Outcome {
    let is_change = !matches!(verb, TokenVerb::List { .. });
    let _shared = if is_change { context.edit_shared()? } else { None };
    let tokens = Tokens::of(&context.paths);
    match verb {
        TokenVerb::Add { name, read_only, allow, .. } => {
            if *read_only && allow.contains(&Grant::Exec) {
                let failure = Failure::new(Exit::Usage, "a read-only token cannot exec");
                return Err(failure.hint("leave out --read-only, or allow only `logs`"));
            }
            let secret = secret();
            tokens
                .add(name, &secret, *read_only, system_clock()())
                .map_err(|error| failure(&error))?;
            if !allow.is_empty() {
                let grants = allow.iter().copied().collect_tree();
                let granted = tokens.grant(name, None, grants, system_clock()());
                granted
                    .inspect_err(|_| drop(tokens.revoke(name)))
                    .map_err(|error| failure(&error))?;
            }
            if context.global.json {
                let token =
                    serde_json::json!({"name": name, "token": secret, "read_only": read_only});
                print::json(&token)?;
            } else {
                print::line(secret);
                print::note("save this token now: it is shown once, and only its hash is stored");
            }
        }
        TokenVerb::Grant { name, allow, deny, cert, .. } => {
            let all = tokens.grantees().map_err(|error| failure(&error))?;
            let had = all.into_iter().filter(|it| it.name == *name).flat_map(|it| it.allow);
            let mut grants: BTreeSet<_> = had.chain(allow.iter().copied()).collect_tree();
            grants.retain(|grant| !deny.contains(grant));
            let text = format!("the grants of `{name}` are: {}", words(&grants));
            let granted = tokens.grant(name, cert.as_deref(), grants, system_clock()());
            granted.map_err(|error| failure(&error))?;
            print::note(text);
        }
        TokenVerb::List { .. } => list(&tokens, context.global.json)?,
        TokenVerb::Revoke { name, .. } => {
            tokens.revoke(name).map_err(|error| failure(&error))?;
            print::note(format!("revoked token `{name}`"));
        }
    }
    Ok(Exit::Done)
}

/// Lists the tokens, then the certificates that have grants.
fn list(tokens: &Tokens, as_json: bool) -> Result<(), Failure> {
    let grantees = tokens.grantees().map_err(|error| failure(&error))?;
    let certificates = grantees.iter().filter(|it| it.certificate).map(|it| Token {
        name: it.name.clone(),
        hash: it.hash.clone(),
        read_only: false,
        created_at: it.created_at,
    });
    let mut listed = Vec::new();
    for token in tokens.all().map_err(|error| failure(&error))?.into_iter().chain(certificates) {
        let grantee = grantees.iter().find(|it| it.hash == token.hash);
        let allow = grantee.map(|it| it.allow.clone()).unwrap_or_default();
        listed.push(Listed { token, allow, certificate: grantee.is_some_and(|it| it.certificate) });
    }
    if as_json {
        return print::json(&listed);
    }
    for Listed { token, allow, certificate } in listed {
        let may = if token.read_only { "read-only" } else { "full" };
        let grants =
            if allow.is_empty() { String::new() } else { format!("  grants: {}", words(&allow)) };
        let kind = if certificate { " (certificate)" } else { "" };
        let since = style::time(token.created_at);
        print::line(format!("{:<24} {may:<10} since {since}{grants}{kind}", token.name));
    }
    Ok(())
}

/// A row of `token list`.
#[derive(serde::Serialize)]
struct Listed {
    #[serde(flatten)]
    token: Token,
    allow: BTreeSet<Grant>,
    certificate: bool,
}

fn words(grants: &BTreeSet<Grant>) -> String {
    let words: Vec<_> = grants.iter().map(Grant::to_string).collect();
    if words.is_empty() { "none".to_owned() } else { words.join(", ") }
}

/// A new token with 244 random bits.
fn secret() -> String {
    format!("lh_{}{}", uuid::Uuid::new_v4().simple(), uuid::Uuid::new_v4().simple())
}
