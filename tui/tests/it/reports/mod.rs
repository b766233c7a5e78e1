//! Tests that the commands report what really happened.

mod commands;
