//! The places at which journaled messages quote outside text. They have no field of their own.

/// A pattern for the phrases after which a message quotes a workload, a hook, a probe command or, in
/// rows of release 0.1.3, the paths of visitors.
pub const QUOTED_OUTPUT: &str = "(last output(?: [(]repeated[)])?|workload output|exit status is \
    unknown|did not finish|exited with (?:status )?-?[0-9]+|killed by signal [0-9]+|failing paths): ";
