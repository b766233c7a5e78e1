//! Turns a process into a gateway.
#![expect(unsafe_code, reason = "a constructor has no safe interface")]

use executor_os::{
    fd_limit,
    sys::{
        GATEWAY_MODE, SingleThread, close_inherited, exit_now, helper_mode, prepare_runtime,
        runs_on_start,
    },
};

// SAFETY: the C runtime calls each entry of this section as a C function before `main`.
#[unsafe(link_section = ".init_array")]
#[used]
static CONSTRUCTOR: extern "C" fn() = before_main;

extern "C" fn before_main() {
    if helper_mode().is_some_and(|mode| mode == GATEWAY_MODE) {
        prepare_runtime();
        fd_limit::raise_own_limit();
        let serve = || {
            // SAFETY: no thread is started before `main`, and the value ends with this call.
            close_inherited(&unsafe { SingleThread::new() })?;
            super::server::serve()
        };
        exit_now(i32::from(!matches!(std::panic::catch_unwind(serve), Ok(Ok(())))))
    }
}

/// True if starting `/proc/self/exe` can make a gateway.
pub(crate) fn can_reexecute() -> bool {
    runs_on_start(&CONSTRUCTOR)
}
