//! The requests and responses of the gateway.
//!
//! etcd ignores unknown fields, so a misspelt condition would make a write unconditional. Requests
//! are therefore built only from these types. Responses omit every field that has its zero value.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

/// A key or a value, which is base64 in JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Bytes(pub(crate) Vec<u8>);

impl From<&str> for Bytes {
    fn from(text: &str) -> Self {
        Self(text.into())
    }
}

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        STANDARD.decode(String::deserialize(deserializer)?).map(Self).map_err(D::Error::custom)
    }
}

/// A 64-bit number, which is a string in JSON.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Int(pub(crate) u64);

impl Serialize for Int {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Int {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // Only an expired lease has a negative number.
        let number: i128 = String::deserialize(deserializer)?.parse().map_err(D::Error::custom)?;
        Ok(Self(u64::try_from(number).unwrap_or(0)))
    }
}

/// A condition of a transaction: that a property of `key` equals a value.
#[derive(Clone, Debug, Serialize)]
#[serde(tag = "target")]
pub(crate) enum Compare {
    /// The revision that created the key. It is zero for a missing key.
    #[serde(rename = "CREATE")]
    Created { key: Bytes, create_revision: Int },
    #[serde(rename = "VALUE")]
    Value { key: Bytes, value: Bytes },
    #[serde(rename = "MOD")]
    Modified { key: Bytes, mod_revision: Int },
}

impl Compare {
    pub(crate) fn created(key: &str, revision: u64) -> Self {
        Self::Created { key: key.into(), create_revision: Int(revision) }
    }

    pub(crate) fn modified(key: &str, revision: u64) -> Self {
        Self::Modified { key: key.into(), mod_revision: Int(revision) }
    }
}

/// The keys from `key` up to `end`, or `key` alone if that is empty.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Range {
    pub(crate) key: Bytes,
    #[serde(rename = "range_end")]
    pub(crate) end: Bytes,
    /// Zero for no limit.
    pub(crate) limit: Int,
    /// Zero for the latest.
    pub(crate) revision: Int,
}

impl Range {
    pub(crate) fn key(key: &str) -> Self {
        Self { key: key.into(), ..Self::default() }
    }

    pub(crate) fn between(start: &str, end: &str) -> Self {
        Self { end: end.into(), ..Self::key(start) }
    }

    /// Every key that starts with `folder` and a slash.
    pub(crate) fn under(folder: &str) -> Self {
        Self::between(&format!("{folder}/"), &format!("{folder}0"))
    }
}

#[derive(Clone, Debug, Serialize)]
pub(crate) enum Op {
    #[serde(rename = "request_put")]
    Put { key: Bytes, value: Bytes, lease: Int },
    #[serde(rename = "request_range")]
    Get(Range),
    #[serde(rename = "request_delete_range")]
    Delete { key: Bytes, range_end: Bytes },
}

impl Op {
    pub(crate) fn put(key: &str, value: Vec<u8>) -> Self {
        Self::Put { key: key.into(), value: Bytes(value), lease: Int(0) }
    }

    pub(crate) fn delete(range: Range) -> Self {
        Self::Delete { key: range.key, range_end: range.end }
    }
}

#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Txn {
    pub(crate) compare: Vec<Compare>,
    pub(crate) success: Vec<Op>,
    pub(crate) failure: Vec<Op>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Header {
    pub(crate) cluster_id: Int,
    pub(crate) revision: Int,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct KeyValue {
    pub(crate) key: Bytes,
    pub(crate) value: Bytes,
    pub(crate) create_revision: Int,
    pub(crate) mod_revision: Int,
    pub(crate) lease: Int,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Found {
    pub(crate) header: Header,
    pub(crate) kvs: Vec<KeyValue>,
    pub(crate) more: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct TxnResult {
    pub(crate) header: Header,
    pub(crate) succeeded: bool,
    responses: Vec<OpResult>,
}

impl TxnResult {
    /// The first key that each operation found.
    pub(crate) fn found<const N: usize>(self) -> [Option<KeyValue>; N] {
        let mut results = self.responses.into_iter();
        std::array::from_fn(|_| results.next()?.response_range.kvs.into_iter().next())
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct OpResult {
    response_range: Found,
}

/// The request and the response of every call on a lease.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Lease {
    #[serde(rename = "ID")]
    pub(crate) id: Int,
    #[serde(rename = "TTL")]
    pub(crate) seconds: Int,
}

/// The first message of a stream. It is absent if the stream failed.
#[derive(Debug, Deserialize)]
pub(crate) struct Streamed<T> {
    pub(crate) result: Option<T>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Compaction {
    pub(crate) revision: Int,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Empty {}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Status {
    pub(crate) header: Header,
    pub(crate) db_size: Int,
    pub(crate) raft_index: Int,
    /// The active alarms, among other things.
    pub(crate) errors: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Alarms {
    pub(crate) alarms: Vec<Alarm>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Alarm {
    pub(crate) alarm: String,
}

#[derive(Serialize)]
pub(super) struct Authenticate<'a> {
    pub(super) name: &'a str,
    pub(super) password: &'a str,
}

#[derive(Deserialize)]
pub(super) struct Token {
    pub(super) token: String,
}

/// The body of a response that is not a success.
#[derive(Debug, Deserialize)]
pub(super) struct Failure {
    pub(super) code: u32,
    pub(super) message: String,
}
