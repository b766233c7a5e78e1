//! The provider `vast`, on a mock of the service in a private network namespace.

mod failures;
mod guide;
mod images;
mod support;
