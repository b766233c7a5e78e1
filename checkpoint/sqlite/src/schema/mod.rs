//! The database schema and its migrations.

mod migrate;

pub use migrate::known;
pub(crate) use migrate::{
    APPLICATION_ID, BACKUP_ID, SchemaError, check, check_backup, migrate, objects,
    objects_expected, stored_version,
};
