//! Tests of the conversions between the internal types and the released ones.

#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod change;
mod plan;
mod refusal;
