//! The provider `vast`, on a mock of the service in a private network namespace.

mod cost;
mod doctor;
mod experiments;
mod failures;
mod guide;
mod images;
mod jobs;
mod moves;
mod preemptions;
mod private_images;
mod releases;
mod restore;
mod reuse;
mod runs;
mod support;
mod trainers;
mod training;
