//! Decodes large types with one copy of their decoder.
//!
//! serde compiles a decoder for each kind of input: bytes, a `Value`, a tagged enum's buffer, and so on.
//! That of a shape has half a megabyte. These functions use the one for bytes, which the journal has.

use serde::{
    Deserialize as _, Deserializer,
    de::{DeserializeOwned, Error as _},
};
use serde_json::Value;

pub fn from_value<T: DeserializeOwned>(value: &Value) -> serde_json::Result<T> {
    serde_json::from_slice(&serde_json::to_vec(value)?)
}

/// For `deserialize_with` on a field that contains a shape.
pub fn via_bytes<'de, D: Deserializer<'de>, T: DeserializeOwned>(input: D) -> Result<T, D::Error> {
    from_value(&Value::deserialize(input)?).map_err(D::Error::custom)
}
