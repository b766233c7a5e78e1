//! Automatic restarts, and deadlines that survive a stopped driver.

mod budget;
mod crash_loop;
mod exec_provider;
pub(crate) mod failure;
mod stopped_driver;
