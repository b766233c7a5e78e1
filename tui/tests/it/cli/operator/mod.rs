//! Things that operators do around a run: edit and link its file, look at it without a driver, lock its journal.

mod errors;
mod hash_prefix;
mod journal_lock;
mod no_driver;
mod progress;
mod reload;
