//! Modules that were released hidden from the docs, and therefore stay reachable.

/// Reads the files that `boot.files` names: their digests for the revision, and their archive for
/// a host.
#[doc(hidden)]
pub mod boot_files {
    pub use executor_util::boot_files::{BYTES_MAX, digest};
}

/// Tests whether a port of this machine is taken.
#[doc(hidden)]
pub mod host_port {
    pub use executor_os::ports::is_in_use;
}

/// Finds placeholders in a text. The config reader and the providers share this parser, so that a
/// file that validates also starts.
#[doc(hidden)]
pub mod placeholder {
    pub use executor_util::placeholder::{
        Address, BRACE, DATA, EMBEDDED_PREFIX, PORT, PREFIXES, Placeholder, below_data,
        below_volume, find, uses_data, uses_port, words,
    };
}

/// The process on an SSH host that accepts the connections of nodes for a tunnel to the driver's
/// machine.
#[doc(hidden)]
pub mod relay {
    pub use executor_proxy::relay::{serve, start};
}

/// The token bucket behind both the provider rate limits and the driver's API rate limit.
#[doc(hidden)]
pub mod token_bucket {
    pub use executor_kit::token_bucket::TokenBucket;
}

/// Variables for `${NAME}`, from the environment and from env files.
#[doc(hidden)]
pub mod variables {
    pub use executor_secret::variables::{
        EnvFileError, EnvReference, ExpandError, Piece, Variable, Variables, expand,
    };
}
