//! Crashes, full disks and damaged files.

mod bad_rows;
mod crash;
mod damage;
mod disk;
mod torn_writes;
