//! `levelhead dev`, and several checkouts of one project.

mod checkouts;
mod console;
mod projects;
mod saves;
mod stops;
pub(crate) mod support;
