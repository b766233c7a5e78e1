//! `levelhead token`: manages access tokens for the network API.

use std::io::ErrorKind;

use clap::Subcommand;
use driver::{
    api::{TokenError, Tokens},
    system_clock,
};

use crate::cli::{
    args::flags::FileFlag,
    output::{
        exit::{DISK_HINT, Exit, Failure, Outcome, chain, open_error_hint},
        print, style,
    },
    session::context::Context,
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
        #[command(flatten)]
        file: FileFlag,
    },
    /// List the names and permissions of all tokens.
    List {
        #[command(flatten)]
        file: FileFlag,
    },
    /// Revoke a token immediately.
    Revoke {
        /// Name of the token.
        name: String,
        #[command(flatten)]
        file: FileFlag,
    },
}

pub(crate) fn run(context: &Context, verb: &TokenVerb) -> Outcome {
    let tokens = Tokens::of(&context.paths);
    match verb {
        TokenVerb::Add { name, read_only, .. } => {
            let secret = secret();
            tokens
                .add(name, &secret, *read_only, system_clock()())
                .map_err(|error| failure(&error))?;
            if context.global.json {
                let token =
                    serde_json::json!({"name": name, "token": secret, "read_only": read_only});
                print::json(&token)?;
            } else {
                print::line(secret);
                print::note("save this token now: it is shown once, and only its hash is stored");
            }
        }
        TokenVerb::List { .. } => {
            let all = tokens.all().map_err(|error| failure(&error))?;
            if context.global.json {
                print::json(&all)?;
                return Ok(Exit::Done);
            }
            for token in all {
                let may = if token.read_only { "read-only" } else { "full" };
                let since = style::time(token.created_at);
                print::line(format!("{:<24} {may:<10} since {since}", token.name));
            }
        }
        TokenVerb::Revoke { name, .. } => {
            tokens.revoke(name).map_err(|error| failure(&error))?;
            print::note(format!("revoked token `{name}`"));
        }
    }
    Ok(Exit::Done)
}

/// A new token with 244 random bits.
fn secret() -> String {
    format!("lh_{}{}", uuid::Uuid::new_v4().simple(), uuid::Uuid::new_v4().simple())
}

fn failure(error: &TokenError) -> Failure {
    let message = format!("{}; nothing was changed", chain(error));
    let TokenError::File { source, .. } = error else {
        return Failure::new(Exit::Invalid, message);
    };
    let hint = match source.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(of_directory) => open_error_hint(of_directory),
        None if matches!(source.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof) => {
            "remove that file, which revokes all tokens, and add them again".to_owned()
        }
        None => DISK_HINT.to_owned(),
    };
    Failure::new(Exit::Journal, message).hint(hint)
}
