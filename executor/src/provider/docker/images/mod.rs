//! Resolves, pulls and locks the image of each revision.

mod locks;
mod login;
mod pins;
mod platform;
mod progress;
mod pull;

pub(super) use self::{
    locks::{Images, inspect},
    pins::Pins,
    platform::Platform,
};
