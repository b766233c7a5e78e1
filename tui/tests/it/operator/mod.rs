//! Things that operators do around a run: edit and link its file, look at it without a driver, lock its journal.

mod errors;
mod journal_lock;
mod reload;
mod unattended;
