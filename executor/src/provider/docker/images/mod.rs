//! Resolves, pulls and locks the image of each revision.

mod digests;
mod locks;
mod login;
mod pins;
mod platform;
mod progress;
mod pull;

pub(super) use self::{
    digests::digests,
    locks::{Images, inspect},
    pins::Pins,
    platform::Platform,
};
