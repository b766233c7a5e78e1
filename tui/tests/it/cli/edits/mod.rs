//! An edit of the file leaves a run as a fresh one would be, or shows as drift.

mod compare;
mod drift;
mod samples;
