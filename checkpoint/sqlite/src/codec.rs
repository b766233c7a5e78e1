//! Converts between typed values and columns, which hold only signed 64-bit integers, text or
//! bytes.

use std::{error::Error, str::FromStr};

use reconciler_model::{checkpoint::Direction, id::Uuid, time::Timestamp};
use rusqlite::{Row, RowIndex, types::Type};

/// Reinterprets a `u64` as a column value, without loss.
pub(crate) const fn num(raw: u64) -> i64 {
    raw.cast_signed()
}

/// A time as a column.
pub(crate) const fn time(at: Timestamp) -> i64 {
    num(at.as_millis())
}

/// Reads a 64-bit number.
pub(crate) fn number(row: &Row<'_>, column: impl RowIndex) -> rusqlite::Result<u64> {
    row.get::<_, i64>(column).map(i64::cast_unsigned)
}

/// Reads an optional time.
pub(crate) fn time_if_any(
    row: &Row<'_>,
    column: impl RowIndex,
) -> rusqlite::Result<Option<Timestamp>> {
    let raw = row.get::<_, Option<i64>>(column)?;
    Ok(raw.map(|raw| Timestamp::from_millis(raw.cast_unsigned())))
}

/// The error for a column value that cannot be decoded.
pub(crate) fn decode_error(
    kind: Type,
    error: impl Into<Box<dyn Error + Send + Sync>>,
) -> rusqlite::Error {
    rusqlite::Error::FromSqlConversionFailure(0, kind, error.into())
}

/// Parses a text column.
pub(crate) fn parsed<T>(row: &Row<'_>, column: impl RowIndex) -> rusqlite::Result<T>
where
    T: FromStr,
    T::Err: Error + Send + Sync + 'static,
{
    let text = row.get_ref(column)?.as_str()?;
    text.parse().map_err(|error: T::Err| decode_error(Type::Text, error))
}

/// Parses an optional text column.
pub(crate) fn parsed_if_any<T>(row: &Row<'_>, column: impl RowIndex) -> rusqlite::Result<Option<T>>
where
    T: FromStr,
    T::Err: Error + Send + Sync + 'static,
{
    let Some(text) = row.get_ref(column)?.as_str_or_null()? else { return Ok(None) };
    text.parse().map(Some).map_err(|error: T::Err| decode_error(Type::Text, error))
}

/// Reads the direction of an operation or a step.
pub(crate) fn direction(row: &Row<'_>) -> rusqlite::Result<Direction> {
    let name = row.get_ref("direction")?.as_str()?;
    let unknown = || decode_error(Type::Text, format!("`{name}` is not a direction"));
    Direction::from_name(name).ok_or_else(unknown)
}

/// Reads 16 bytes as a UUID.
pub(crate) fn uuid(row: &Row<'_>, column: impl RowIndex) -> rusqlite::Result<Uuid> {
    row.get(column).map(Uuid::from_bytes)
}

/// The error's message, without rusqlite's prefix for conversion errors.
pub(crate) fn why(error: &rusqlite::Error) -> String {
    if let rusqlite::Error::FromSqlConversionFailure(_column, _kind, cause) = error {
        return cause.to_string();
    }
    error.to_string()
}

/// True if the error affects only one row, so that the other rows can still be trusted.
pub(crate) const fn is_row_error(error: &rusqlite::Error) -> bool {
    matches!(
        error,
        rusqlite::Error::FromSqlConversionFailure(..)
            | rusqlite::Error::InvalidColumnType(..)
            | rusqlite::Error::IntegralValueOutOfRange(..)
            | rusqlite::Error::Utf8Error(..)
    )
}
