//! A machine that a provider has for rent.

use reconciler_model::cost::Money;

/// A machine that matches a group. Its texts come from the provider's backend.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Offer {
    /// The provider's id for the offer.
    pub id: String,
    /// The provider's id for the physical machine.
    pub machine: String,
    /// The hourly price that a lease would have.
    pub price: Money,
    /// The model of the GPUs.
    pub gpu: String,
    /// The number of GPUs.
    pub gpus: u32,
    /// The memory of each GPU, in GB.
    pub gpu_memory_gb: f64,
    /// The number of CPUs.
    pub cpus: f64,
    /// The memory, in GB.
    pub memory_gb: f64,
    /// The largest disk that can be rented, in GB.
    pub disk_gb: f64,
    /// The location.
    pub region: String,
    /// The provider's measure of reliability, from 0 to 1.
    pub reliability: f64,
    /// The days for which it can be rented.
    #[doc(hidden)]
    pub days: f64,
    /// The highest version of CUDA that its driver supports.
    #[doc(hidden)]
    pub cuda: f64,
    /// The speed of downloads, in Mbit/s.
    #[doc(hidden)]
    pub bandwidth: f64,
    /// The higher of the prices for a gigabyte in and a gigabyte out.
    #[doc(hidden)]
    pub traffic_price: Money,
    /// The cluster whose machines can share a private network.
    #[doc(hidden)]
    pub cluster: Option<u64>,
    /// The reason why the machine would not be rented at present, if there is one.
    pub avoided: Option<String>,
    #[doc(hidden)]
    pub non_exhaustive: (),
}
