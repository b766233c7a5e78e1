//! The metrics of a member. They replace its status, which some versions give only to root.

/// Each number is `None` if the member does not report it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Metrics {
    pub(crate) size: Option<u64>,
    pub(crate) quota: Option<u64>,
    pub(crate) revision: Option<u64>,
    /// It can be a moment older than the revision.
    pub(crate) raft_index: Option<u64>,
}

impl Metrics {
    pub(crate) fn parse(text: &str) -> Self {
        let gauge = |name: &str| {
            let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
            // The value has an exponent, as in `2.147483648e+09`. Zero means that it was never set.
            format!("{:.0}", value.trim().parse::<f64>().ok()?).parse().ok().filter(|it| *it > 0)
        };
        Self {
            size: gauge("etcd_mvcc_db_total_size_in_bytes"),
            quota: gauge("etcd_server_quota_backend_bytes"),
            revision: gauge("etcd_debugging_mvcc_current_revision"),
            raft_index: gauge("etcd_server_proposals_applied_total")
                .max(gauge("etcd_server_proposals_committed_total")),
        }
    }
}
