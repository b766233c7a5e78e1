//! Tests of the journal on real files.

#[cfg(test)]
mod contract;
#[cfg(test)]
mod durability;
#[cfg(test)]
mod etcd;
#[cfg(test)]
mod maintenance;
#[cfg(test)]
mod ownership;
#[cfg(test)]
mod store;
#[cfg(test)]
mod support;
