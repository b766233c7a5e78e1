//! The releases of a run, with their groups, routes and variables.

mod application;
mod history;
mod link;
mod old_form;
mod stored;
mod values;

pub use self::{
    application::Pending,
    history::{
        Abandoned, FileCounts, KEPT, KeptShape, Kind, Outcome, Refresh, Release, ReleaseNote,
        Releases, Retiring, Step,
    },
    link::Link,
    stored::Row,
    values::{BootEdit, EnvFiles, Fallback, KeptVariable, Offer, Values, ValuesInUse},
};
