//! Retries of crash loops, and deadlines after a gap in time.

mod crash_loop;
mod in_place;
mod time_gap;
