//! The database schema and its migrations.

mod migrate;

pub(crate) use migrate::{
    APPLICATION_ID, BACKUP_ID, SchemaError, migrate, check, check_backup, known, objects,
    objects_expected,
};
