//! Operator actions around a run: editing or linking its file, reading it without a driver, and
//! locking its journal.

mod errors;
mod hash_prefix;
mod journal_lock;
mod no_driver;
mod progress;
mod reload;
