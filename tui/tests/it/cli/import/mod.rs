//! `levelhead import`. The comparison with `docker-compose` is among the Docker tests.

mod compose;
mod init;
mod invalid;
mod procfile;
pub(crate) mod support;
