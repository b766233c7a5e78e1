//! Retries of crash loops, and deadlines after a gap in time.

mod crash_loop;
mod in_place;
mod job_attempts;
mod time_gap;
