//! Hands a long-running node over to a `StatefulSet`, so that Kubernetes heals it without a driver.
//!
//! 1. A start stores the set's spec in the lease, and creates the first Pod itself. A refusal or a
//!    failed pull is so reported at once, as for a job.
//! 2. Once the node has joined, the set is created, and adopts that Pod.
//! 3. The set replaces a Pod that is evicted, and the kubelet restarts a container that exits.
//! 4. A stop deletes the Pod and the set.

pub(crate) mod form;
pub(crate) mod lifecycle;
pub(crate) mod repair;
