//! The length of the tests that kill the driver at many points.

/// The number of kill points that `cargo xtask sweep` asks for. Without it, a test tries only a few.
pub(crate) fn requested_points() -> Option<u32> {
    std::env::var("LEVELHEAD_SWEEP_POINTS").ok().map(|points| points.parse().unwrap())
}
