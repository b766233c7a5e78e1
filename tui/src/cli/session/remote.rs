//! Builds the client for `--attach`, with its credentials.

use std::{fs, io::Read as _, path::Path};

use driver::api::{Client, Credentials, RemoteError};

use super::absolute_path::absolute;
use crate::cli::{
    args::values::Attach,
    output::exit::{Exit, Failure, chain},
};

/// Maximum length of a token, in bytes.
const TOKEN_MAX: usize = 4_096;

/// The driver given with `--attach`.
#[derive(Clone, Debug)]
pub(crate) struct Remote {
    pub(crate) client: Client,
}

/// Returns `None` without `--attach`.
pub(crate) fn from_flags(attach: &Attach) -> Result<Option<Remote>, Failure> {
    let Some(address) = &attach.attach else { return Ok(None) };
    if !address.contains("://") {
        let client = Client::new(absolute(Path::new(address))?);
        return Ok(Some(Remote { client }));
    }
    let Some(ca) = attach.ca.clone() else {
        let failure =
            Failure::new(Exit::Usage, "a CA certificate is required to verify the driver");
        return Err(failure.hint("pass it with --ca FILE"));
    };
    let cert = attach.client_cert.clone().zip(attach.client_key.clone());
    let credentials = Credentials { ca, token: token(attach)?, cert };
    let client = Client::remote(address, &credentials).map_err(|error| {
        let exit = match &error {
            RemoteError::Address(_) => Exit::Usage,
            RemoteError::Token | RemoteError::File(_) | RemoteError::Tls(_) => Exit::Invalid,
        };
        Failure::new(exit, chain(&error))
    })?;
    Ok(Some(Remote { client }))
}

fn token(attach: &Attach) -> Result<Option<String>, Failure> {
    let Some(path) = &attach.token_file else {
        return Ok(std::env::var("LEVELHEAD_TOKEN").ok().filter(|token| !token.is_empty()));
    };
    let mut text = String::new();
    // Read just enough to detect a file that is longer than a token and its newline.
    let read = fs::File::open(path)
        .and_then(|file| file.take(TOKEN_MAX as u64 + 2).read_to_string(&mut text));
    read.map_err(|error| {
        let text = format!("cannot read the token in {}: {error}", path.display());
        Failure::new(Exit::Invalid, text)
    })?;
    let token = text.trim().to_owned();
    if token.is_empty() || token.len() > TOKEN_MAX {
        let text = format!("{} does not contain a token", path.display());
        return Err(Failure::new(Exit::Invalid, text));
    }
    Ok(Some(token))
}
