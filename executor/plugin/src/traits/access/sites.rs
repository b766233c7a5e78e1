//! The reachability of a provider's sites.

use std::{collections::BTreeMap, path::PathBuf};

use reconciler_model::{
    id::{AttemptId, Uuid},
    observed::conditions::Disk,
    redact::Redacted,
    standing_order::Order,
};

use crate::{
    journal_copy::{CopyInfo, CopyOutcome, JournalCopy},
    permit::Permit,
    traits::provider::BoxFuture,
};

/// The sites of a provider, such as SSH hosts, each of which can be unreachable on its own.
pub trait Sites: Send + Sync {
    /// Every site, with the reason if it cannot be reached. Must return at once.
    ///
    /// The result counts only once a listing has tried every site.
    fn states(&self) -> BTreeMap<String, Option<Redacted>>;

    /// Learns the site of an attempt that is about to be inspected without a lease, so that the
    /// result does not depend on other sites.
    fn locate(&self, attempt: AttemptId, site: &str);

    /// The sites that the last listing found replaced by another machine. With `force`, their
    /// responses count from now on, so the leases that they lack are gone.
    ///
    /// # Errors
    /// Fails if the confirmation cannot be recorded.
    fn confirm_replaced(&self, _force: bool) -> std::io::Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// The sites on which a driver with another journal holds the run, each with a description of
    /// that driver. Must return at once, and counts only after a listing.
    #[doc(hidden)]
    fn held(&self) -> BTreeMap<String, Redacted> {
        BTreeMap::new()
    }

    /// Tries every site, including slow ones that a listing would not wait for.
    #[doc(hidden)]
    fn connect_all(&self, _run: Uuid) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }

    /// The disks of `site` that have the run's directory or one of `paths`. `None` if it does not answer.
    #[doc(hidden)]
    fn disks<'a>(
        &'a self,
        _site: &'a str,
        _paths: Vec<PathBuf>,
    ) -> BoxFuture<'a, Option<Vec<Disk>>> {
        Box::pin(std::future::ready(None))
    }

    /// False if `site` refuses the tunnels to its nodes. `None` while it is not connected.
    #[doc(hidden)]
    fn forwards<'a>(&'a self, _site: &'a str) -> BoxFuture<'a, Option<bool>> {
        Box::pin(std::future::ready(Some(true)))
    }

    /// Starts the relays of `site` again that have ended. `None` if it has none, or does not answer.
    #[doc(hidden)]
    fn repair_relays<'a>(
        &'a self,
        _permit: &'a Permit,
        _site: &'a str,
        _run: Uuid,
    ) -> BoxFuture<'a, Option<Result<(), Redacted>>> {
        Box::pin(async { None })
    }

    /// True if the name or IP address leads to `site`.
    #[doc(hidden)]
    fn has_address<'a>(
        &'a self,
        _site: &'a str,
        _run: Uuid,
        _address: &'a str,
    ) -> BoxFuture<'a, Option<bool>> {
        Box::pin(async { None })
    }

    /// Forgets which machines the sites were that have left the applied file.
    #[doc(hidden)]
    fn forget_former(&self) {}

    /// Replaces the copy of the journal that `site` keeps, unless that is another one than `replaces`.
    #[doc(hidden)]
    fn keep_journal<'a>(
        &'a self,
        _permit: &'a Permit,
        _site: &'a str,
        _copy: &'a JournalCopy,
        _replaces: Option<CopyInfo>,
    ) -> BoxFuture<'a, Result<CopyOutcome, Redacted>> {
        Box::pin(std::future::ready(Err(Redacted::new("its provider keeps no journals"))))
    }

    /// Gets the snapshot `id` from a site that has it. Returns true if the driver has it now.
    #[doc(hidden)]
    fn fetch_snapshot<'a>(&'a self, _run: Uuid, _id: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(std::future::ready(false))
    }

    /// Reads a small file from the first site whose copy `is_right` accepts.
    #[doc(hidden)]
    fn fetch_file<'a>(
        &'a self,
        _run: Uuid,
        _path: &'a std::path::Path,
        _is_right: &'a (dyn Fn(&[u8]) -> bool + Sync),
    ) -> BoxFuture<'a, Option<Vec<u8>>> {
        Box::pin(std::future::ready(None))
    }

    /// Tells `site` that this driver supervises the run. Returns false if it lacks the driver's orders.
    #[doc(hidden)]
    fn renew_orders<'a>(
        &'a self,
        _permit: &'a Permit,
        _site: &'a str,
        _run: Uuid,
    ) -> BoxFuture<'a, Result<bool, Redacted>> {
        Box::pin(std::future::ready(Ok(true)))
    }

    /// Replaces the standing orders of `site`. Calls for one site must not overlap.
    #[doc(hidden)]
    fn give_orders<'a>(
        &'a self,
        _permit: &'a Permit,
        _site: &'a str,
        _run: Uuid,
        _orders: Vec<Order>,
    ) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Ends the holds that [`held`](Self::held) reports, so that the next driver can take the sites.
    #[doc(hidden)]
    fn free_held(&self) -> BoxFuture<'_, Result<(), Redacted>> {
        Box::pin(std::future::ready(Ok(())))
    }
}
