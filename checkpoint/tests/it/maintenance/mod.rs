//! Backup, restore, compaction, verification and inspection.

mod backup;
mod compact;
mod inspect;
mod restore;
mod verify;
