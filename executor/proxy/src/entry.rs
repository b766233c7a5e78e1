//! Turns a process into a proxy.

use executor_os::sys::PROXY_MODE;

use crate::daemon::Daemon;

pub static PROXY: Daemon = Daemon {
    name: "levelhead-proxy",
    mode: PROXY_MODE,
    constructor: &CONSTRUCTOR,
    serve: crate::server::serve,
};

executor_os::constructor!(CONSTRUCTOR, before_main);

/// The entry for programs that embed the library.
extern "C" fn before_main() {
    PROXY.run_before_main();
}
