//! Turns a process into a gateway.

use executor_os::sys::GATEWAY_MODE;
use executor_proxy::{
    PROXY,
    daemon::{self, Daemon},
};

pub(crate) static GATEWAY: Daemon = Daemon {
    name: "levelhead-gate",
    mode: GATEWAY_MODE,
    constructor: &CONSTRUCTOR,
    serve: crate::server::serve,
};

executor_os::constructor!(CONSTRUCTOR, before_main);

/// The entry for programs that embed the library.
extern "C" fn before_main() {
    GATEWAY.run_before_main();
}

/// Becomes a gateway or a proxy and never returns, if this process was started as one. It must be
/// the first statement of `main`.
pub fn run_if_daemon() {
    daemon::run_from_main(&[&GATEWAY, &PROXY]);
}
