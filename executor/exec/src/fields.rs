//! Reads a JSON object field by field. A wrong type is an error that names the field's path.
//! Unknown fields are ignored.

use std::collections::BTreeMap;

use reconciler_model::{cost::Money, observed::LeaseFacts};
use serde::{Serialize as _, Serializer};
use serde_json::{Map, Value};

/// An invalid field in a response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FieldError {
    #[error("`{0}` is missing")]
    Missing(String),
    /// The field has the wrong type or is out of range.
    #[error("`{path}` must be {wanted}")]
    Wrong { path: String, wanted: &'static str },
}

/// A JSON object and its path within the response.
#[derive(Clone, Debug)]
pub(crate) struct Fields<'a> {
    map: &'a Map<String, Value>,
    path: String,
}

impl<'a> Fields<'a> {
    /// Fails unless `value` is an object.
    pub(super) fn of(value: &'a Value, path: &str) -> Result<Self, FieldError> {
        match value.as_object() {
            Some(map) => Ok(Self { map, path: path.to_owned() }),
            None => Err(FieldError::Wrong { path: path.to_owned(), wanted: "an object" }),
        }
    }

    /// A required field, which may be null.
    pub(super) fn need(&self, key: &str) -> Result<&'a Value, FieldError> {
        self.map.get(key).ok_or_else(|| FieldError::Missing(self.at(key)))
    }

    /// A field that may be missing or null.
    pub(super) fn find(&self, key: &str) -> Option<&'a Value> {
        self.map.get(key).filter(|value| !value.is_null())
    }

    /// An object that may be missing or null.
    pub(super) fn object(&self, key: &str) -> Result<Option<Fields<'a>>, FieldError> {
        self.find(key).map(|value| Fields::of(value, &self.at(key))).transpose()
    }

    /// A string that may be missing or null.
    pub(super) fn text(&self, key: &str) -> Result<Option<&'a str>, FieldError> {
        self.read(key, "a string", Value::as_str)
    }

    /// A boolean that may be missing or null.
    pub(super) fn flag(&self, key: &str) -> Result<Option<bool>, FieldError> {
        self.read(key, "true or false", Value::as_bool)
    }

    /// A non-negative integer that may be missing or null.
    pub(super) fn number(&self, key: &str) -> Result<Option<u64>, FieldError> {
        self.read(key, "a non-negative integer", Value::as_u64)
    }

    /// Reads `key` with `as_type`. A missing or null field is `None`, and another type is an error.
    pub(super) fn read<T>(
        &self,
        key: &str,
        wanted: &'static str,
        as_type: impl FnOnce(&'a Value) -> Option<T>,
    ) -> Result<Option<T>, FieldError> {
        let Some(value) = self.find(key) else { return Ok(None) };
        as_type(value).map(Some).ok_or_else(|| self.wrong(key, wanted))
    }

    /// Every field, each read by `as_type`.
    pub(super) fn all<T>(
        &self,
        wanted: &'static str,
        as_type: impl Fn(&'a Value) -> Option<T>,
    ) -> Result<BTreeMap<String, T>, FieldError> {
        let entry = |(key, value): (&String, &'a Value)| {
            let value = as_type(value).ok_or_else(|| self.wrong(key, wanted))?;
            Ok((key.clone(), value))
        };
        self.map.iter().map(entry).collect()
    }

    pub(super) fn len(&self) -> usize {
        self.map.len()
    }

    /// The error for a field with an invalid value.
    pub(super) fn wrong(&self, key: &str, wanted: &'static str) -> FieldError {
        FieldError::Wrong { path: self.at(key), wanted }
    }

    /// The path of a field.
    pub(super) fn at(&self, key: &str) -> String {
        if self.path.is_empty() { key.to_owned() } else { format!("{}.{key}", self.path) }
    }
}

/// Describes a valid amount, for error messages.
pub(super) const AMOUNT: &str = "an amount in dollars, such as 0.35";

/// Reads dollars from a number or a string.
pub(super) fn amount(value: &Value) -> Option<Money> {
    let number = || Money::parse(&format!("{:.6}", value.as_f64()?));
    value.as_str().map_or_else(number, Money::parse)
}

/// Writes a lease with its handle as the program gave it.
#[expect(clippy::ref_option_ref, clippy::trivially_copy_pass_by_ref, reason = "serde's signature")]
pub(super) fn without_price<S: Serializer>(
    lease: &Option<&LeaseFacts>,
    out: S,
) -> Result<S::Ok, S::Error> {
    lease.map(|lease| lease.with_price(None)).serialize(out)
}
