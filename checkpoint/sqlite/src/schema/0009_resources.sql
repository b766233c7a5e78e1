-- One row per volume, network or service. The record includes the intent of its effect in flight.
CREATE TABLE resource (
    id TEXT PRIMARY KEY,
    record BLOB NOT NULL,
    sum INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The spend of the run, in one row named 'spend'. A run without prices or a ttl has none.
CREATE TABLE ledger (
    id TEXT PRIMARY KEY,
    record BLOB NOT NULL,
    sum INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
