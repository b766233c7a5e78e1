//! The HTTP API of Vast.ai: requests, their pacing, and the meaning of errors.

mod client;
mod error;
mod pacer;

pub(super) use client::{Api, Call};
pub(super) use error::{ApiError, Kind};
