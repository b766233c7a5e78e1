//! Services that come back by themselves, and deadlines that survive a stopped driver.

mod crash_loop;
mod rented;
mod stopped_driver;
