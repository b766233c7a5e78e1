//! Hints for unknown keys.

use super::{
    AGENT, BOOT, GROUP, GUARDRAIL, HOOK, HOOKS, JOIN, POLICY, PROBE, PROBES, RESTART, ROOT, SHAPE,
    TIMEOUTS, TableSchema, UPDATE, VERIFY,
};
use crate::diagnostics::{
    foreign_keys,
    suggest::{listed, nearest},
};

const TABLES: [&TableSchema; 16] = [
    &ROOT, &AGENT, &GROUP, &SHAPE, &BOOT, &VERIFY, &JOIN, &POLICY, &RESTART, &TIMEOUTS, &UPDATE,
    &HOOKS, &HOOK, &PROBES, &PROBE, &GUARDRAIL,
];

/// Returns true if any table allows `key`.
pub fn is_known(key: &str) -> bool {
    TABLES.iter().any(|schema| schema.allows(key))
}

/// Returns a hint for `key`, which `schema` does not allow.
pub fn advice(schema: &TableSchema, key: &str) -> String {
    if let Some(ours) = foreign_keys::advice(schema.header, key) {
        return ours.to_owned();
    }
    if let Some(near) = nearest(key, schema.names()) {
        return format!("did you mean `{near}`?");
    }
    if let Some(home) = TABLES.iter().find(|other| other.allows(key)) {
        return format!("`{key}` belongs in {}", home.header);
    }
    format!("expected one of {}", listed(schema.names()))
}
