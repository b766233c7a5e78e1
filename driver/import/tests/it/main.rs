//! Tests of the importer, on files in a temporary directory.
#![cfg(test)]

mod compose;
mod guesses;
mod host_mounts;
mod invalid;
mod meaning;
mod pods;
mod projects;
mod start;
mod support;
