//! The fault sweep: three drivers and three etcd members fail while a client changes the fleet.

mod client;
mod cloud;
mod members;
mod real_fleet;
mod relay;
mod run;
mod site;
