//! `GET /v1/watch`.

pub(crate) mod broadcast;
pub(crate) mod handler;
pub(crate) mod view_cache;
