//! The exec provider.

mod bad_responses;
mod calls;
mod conformance;
mod hooks;
mod options;
mod secrets;
mod support;
