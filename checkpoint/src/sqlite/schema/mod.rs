//! The database schema and its migrations.

mod migrate;

pub(crate) use migrate::{
    APPLICATION_ID, BACKUP_ID, SchemaError, check, check_backup, known, migrate, objects,
    objects_expected, stored_version,
};
