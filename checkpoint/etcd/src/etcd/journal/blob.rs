//! Stores rows of any size in one value.
//!
//! Rows that exceed etcd's request limit are first written as parts, which nothing reads until the
//! value that refers to them is stored. That one write makes a commit of any size atomic.

use std::io::{Read as _, Write as _};

use flate2::{Compression, read::DeflateDecoder, write::DeflateEncoder};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{
    etcd::{
        cluster::Cluster,
        election::Writer,
        error::EtcdError,
        gateway::wire::{Int, Op, Range},
        keys,
    },
    sqlite::{replica::rows, schema},
};

/// The first byte of a value says what follows: rows, deflated rows, or [`Parts`] in JSON.
const PLAIN: u8 = b'p';
const DEFLATED: u8 = b'z';
const IN_PARTS: u8 = b'r';

/// The schema of the first release that could keep a journal in etcd.
const FIRST_SCHEMA: u32 = 9;

/// Below this size, compression costs more time than it saves.
const PLAIN_MAX: usize = 8 << 10;
/// The largest value in the log, so that a page of entries stays small.
const INLINE_MAX: usize = 128 << 10;
/// A third of etcd's default request limit.
const PART_MAX: usize = 512 << 10;

/// Deflated rows in keys of their own.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Parts {
    /// The start of the keys, after that of all parts.
    folder: String,
    digest: String,
    pub(super) bytes: usize,
}

pub(super) fn digest(parts: &[&[u8]]) -> String {
    let hash = parts.iter().fold(Sha256::new(), Sha256::chain_update);
    hex::encode(hash.finalize()).chars().take(32).collect()
}

pub(super) fn deflate(rows: &[u8]) -> Vec<u8> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
    // Writing to memory cannot fail.
    encoder.write_all(rows).and_then(|()| encoder.finish()).unwrap_or_default()
}

impl Writer {
    /// The value for the log entry at `at`, and the bytes that it takes together with its parts.
    pub(super) fn pack(&self, at: (u64, u64), rows: &[u8]) -> Result<(Vec<u8>, usize), EtcdError> {
        if rows.len() <= PLAIN_MAX {
            return Ok(([&[PLAIN], rows].concat(), rows.len()));
        }
        let deflated = deflate(rows);
        let value = if deflated.len() <= INLINE_MAX {
            [&[DEFLATED], &deflated[..]].concat()
        } else {
            [&[IN_PARTS], &keys::encode(&self.put_parts(at, &deflated)?)[..]].concat()
        };
        Ok((value, deflated.len()))
    }

    pub(super) fn put_parts(
        &self,
        (epoch, seq): (u64, u64),
        deflated: &[u8],
    ) -> Result<Parts, EtcdError> {
        let digest = digest(&[deflated]);
        let folder = format!("{}/{digest}", keys::at("", epoch, seq));
        for (index, part) in deflated.chunks(PART_MAX).enumerate() {
            let key = format!("{}{folder}/{index:08x}", self.cluster.keys().parts);
            self.write(Vec::new(), vec![Op::put(&key, part.to_vec())])?;
        }
        Ok(Parts { folder, digest, bytes: deflated.len() })
    }
}

impl Cluster {
    /// The rows of a log entry that was read at `revision`.
    pub(super) fn unpack(&self, value: &[u8], revision: u64) -> Result<Vec<u8>, EtcdError> {
        match value.split_first() {
            Some((&PLAIN, rows)) => supported(rows.to_vec()),
            Some((&DEFLATED, deflated)) => inflate(deflated),
            Some((&IN_PARTS, json)) => {
                self.get_parts(&serde_json::from_slice(json).map_err(damaged)?, revision)
            }
            Some(_) | None => Err(damaged("a log entry has an unknown form")),
        }
    }

    pub(super) fn get_parts(&self, parts: &Parts, revision: u64) -> Result<Vec<u8>, EtcdError> {
        let range = Range::under(&format!("{}{}", self.keys().parts, parts.folder));
        let found = self.client().list(Range { revision: Int(revision), ..range }, 4)?;
        let deflated: Vec<u8> = found.into_iter().flat_map(|part| part.value.0).collect();
        if digest(&[&deflated]) != parts.digest {
            return Err(damaged(format!("the parts of {} are incomplete", parts.folder)));
        }
        inflate(&deflated)
    }
}

fn inflate(deflated: &[u8]) -> Result<Vec<u8>, EtcdError> {
    let mut rows = Vec::new();
    DeflateDecoder::new(deflated).read_to_end(&mut rows).map_err(damaged)?;
    supported(rows)
}

/// No table has changed since [`FIRST_SCHEMA`]. A migration that changes one must convert its rows here.
fn supported(rows: Vec<u8>) -> Result<Vec<u8>, EtcdError> {
    match rows::schema_of(&rows) {
        Some(found) if found > schema::known() => Err(EtcdError::Newer),
        Some(found) if found >= FIRST_SCHEMA => Ok(rows),
        Some(_) | None => Err(damaged("a log entry has an unknown schema")),
    }
}

fn damaged(why: impl std::fmt::Display) -> EtcdError {
    EtcdError::Damaged(why.to_string())
}
