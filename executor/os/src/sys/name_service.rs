//! Restricts a statically linked binary to the name services that are built into glibc.
//!
//! Any other service in `/etc/nsswitch.conf`, such as `systemd` or `sss`, is a shared library, and
//! loading one into a static program can crash it.

use std::ffi::{c_char, c_int};

unsafe extern "C" {
    fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
}

/// Runs before `main`, and so before any lookup.
#[used]
#[unsafe(link_section = ".init_array")]
static CONFIGURE: extern "C" fn() = configure;

pub(super) extern "C" fn configure() {
    if !cfg!(target_feature = "crt-static") {
        return;
    }
    for (database, services) in [
        (c"passwd", c"files"),
        (c"group", c"files"),
        (c"initgroups", c"files"),
        (c"hosts", c"files dns"),
    ] {
        // SAFETY: both arguments are C strings that live for the whole program.
        unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
    }
}
