-- One row per volume, network or service. The record includes the intent of its effect in flight.
CREATE TABLE resource (
    id TEXT PRIMARY KEY,
    record BLOB NOT NULL,
    sum INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
