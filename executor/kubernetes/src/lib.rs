//! Internal: the `kubernetes` provider, where each node is a Pod in one namespace.
//!
//! A Pod cannot wait to be started, or be started twice, so it is the workload and not the lease.
//! The lease is a `ConfigMap` that owns the Pod. Both names derive from the attempt,
//! so the API server itself ensures that an attempt never has two Pods.
//!
//! - `api` has the objects of the API server, and keeps a cache of the run's Pods current with one watch.
//! - `config` reads the options, and checks groups.
//! - `lease` creates, finds and destroys leases.
//! - `pod` builds Pods, reads their state and removes them.
//! - `set` hands the Pod of a long-running node over to a `StatefulSet`.
//! - `workload` starts, stops and watches workloads, and runs hooks.
//! - `access` serves logs, commands, probes, port forwards and usage.
//! - `resource` maps volumes to claims, and networks and services to Services.
//! - `platform` runs the driver's Pod, and reviews a file before its plan.
//!
//! May depend on: `executor-agent-api`, `executor-kit`, `executor-kubernetes-api`, `executor-logs`,
//! `executor-os`, `executor-output`, `executor-plugin`, `executor-secret`, `executor-util`,
//! `executor-volume`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod access;
mod api;
mod config;
mod context;
mod factory;
mod lease;
mod names;
mod platform;
mod plugin;
mod pod;
mod resource;
mod set;
mod workload;

pub use factory::KubernetesFactory;
