//! Turns a process into a proxy.
#![expect(unsafe_code, reason = "a constructor has no safe interface")]

use executor_os::sys::PROXY_MODE;

use crate::daemon::Daemon;

pub static PROXY: Daemon = Daemon {
    name: "levelhead-proxy",
    mode: PROXY_MODE,
    constructor: &CONSTRUCTOR,
    serve: crate::server::serve,
};

// SAFETY: the C runtime calls each entry of this section as a C function before `main`.
#[unsafe(link_section = ".init_array")]
#[used]
static CONSTRUCTOR: extern "C" fn() = before_main;

/// The entry for programs that embed the library.
extern "C" fn before_main() {
    PROXY.run_before_main();
}
