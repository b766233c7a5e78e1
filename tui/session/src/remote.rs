//! Builds the client for `--attach`, with its credentials.

use std::{fs, io::Read as _, path::Path};

use driver_api::{Client, Credentials, RemoteError};

use super::absolute_path::absolute;
use crate::{
    args::values::Attach,
    output::exit::{Exit, Failure, chain},
};

/// Maximum length of a token, in bytes.
const TOKEN_MAX: usize = 4_096;

/// The driver given with `--attach`.
#[derive(Clone, Debug)]
pub struct Remote {
    pub client: Client,
}

/// Returns `None` without `--attach`.
pub(crate) fn from_flags(attach: &Attach) -> Result<Option<Remote>, Failure> {
    let mut found: Option<Client> = None;
    // A token file may be a pipe, so it is read once.
    let mut credentials = None;
    for address in attach.attach.iter().flatten().flat_map(|value| addresses(value)) {
        let client = if address.contains("://") {
            let known = credentials.take().map_or_else(|| self::credentials(attach), Ok)?;
            remote(address, credentials.insert(known))?
        } else if lacks_scheme(address) {
            let text = format!("--attach {address} is neither a URL nor an existing socket");
            return Err(Failure::new(Exit::Usage, text).hint(format!("write https://{address}")));
        } else {
            Client::new(absolute(Path::new(address))?)
        };
        found = Some(match found {
            Some(earlier) => earlier.or(&client),
            None => client,
        });
    }
    Ok(found.map(|client| Remote { client }))
}

/// True for `HOST:PORT`, unless a file has that name.
fn lacks_scheme(address: &str) -> bool {
    let has_port = address.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    has_port && !address.contains('/') && !Path::new(address).exists()
}

/// Splits a value at its commas, unless it is a path in a directory that has a comma in its name.
fn addresses(value: &str) -> Vec<&str> {
    let parts: Vec<_> = value.split(',').map(str::trim).filter(|it| !it.is_empty()).collect();
    let path = Path::new(value);
    let is_path = path.exists()
        || path.parent().is_some_and(|dir| dir.is_dir() && dir.to_string_lossy().contains(','));
    if is_path || parts.is_empty() || !value.contains(',') { vec![value] } else { parts }
}

fn credentials(attach: &Attach) -> Result<Credentials, Failure> {
    let Some(ca) = attach.ca.clone() else {
        let failure =
            Failure::new(Exit::Usage, "a CA certificate is required to verify the driver");
        return Err(failure.hint("pass it with --ca FILE"));
    };
    let cert = attach.client_cert.clone().zip(attach.client_key.clone());
    Ok(Credentials { ca, token: token(attach)?, cert })
}

fn remote(address: &str, credentials: &Credentials) -> Result<Client, Failure> {
    Client::remote(address, credentials).map_err(|error| {
        let exit = match &error {
            RemoteError::Address(_) => Exit::Usage,
            RemoteError::Token | RemoteError::File(_) | RemoteError::Tls(_) => Exit::Invalid,
        };
        Failure::new(exit, chain(&error))
    })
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
