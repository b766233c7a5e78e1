//! Schedules of jobs and backups: what a file declares, and the firings so far.

mod settings;
mod timetable;

pub use settings::{Backup, Cron, JobSchedule, Overlap};
pub use timetable::Timetable;
pub use timetable::{
    ArchiveQuality, BackupFile, BackupStop, Firings, NewestBackup, RunEnd, RunOutcome, Scheduled,
    ScheduledRun,
};
