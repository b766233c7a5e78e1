//! Resolves, pulls and locks the image of each revision.

mod locks;
mod pins;
mod platform;
mod pull;

pub(super) use self::{
    locks::{Images, inspect},
    pins::Pins,
    platform::Platform,
};
