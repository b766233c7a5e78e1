//! Performs Levelhead's side effects: creating nodes, running workloads and inspecting them.
//!
//! <!--
//!
//! May depend on: `executor-agent`, `executor-agent-api`, `executor-dispatch`, `executor-docker`,
//! `executor-exec`, `executor-gateway`, `executor-host`, `executor-kit`, `executor-kubernetes`,
//! `executor-logs`, `executor-os`, `executor-output`, `executor-plugin`, `executor-process`,
//! `executor-proxy`, `executor-secret`, `executor-ssh`, `executor-util`, `executor-vast`,
//! `executor-volume`.
//!
//! -->
//!
//! A provider implements two traits, and the conformance suite checks it. This one is complete, and the
//! front page of the `driver` crate runs a fleet on it.
//!
//! ```
#![cfg_attr(doc, doc = include_str!("../../driver/examples/embed/cloud.rs"))]
//!
//! #[tokio::main(flavor = "current_thread")]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     use std::sync::Arc;
//!
//!     use executor::{conformance, plugin::CompositeProvider};
//!
//!     let cloud = Arc::new(Cloud::default());
//!     let provider = Arc::new(CompositeProvider::new(Arc::clone(&cloud), cloud));
//!
//!     // On a real backend, use a fresh UUID each time.
//!     let run = Uuid::from_bytes([1; 16]);
//!     let options = conformance::SuiteOptions::new("cloud".parse()?, "test".parse()?, run);
//!
//!     let report = conformance::run(provider, options).await;
//!     assert!(report.passed(), "{report}");
//!     Ok(())
//! }
//! ```
//!
//! # Overview
//!
//! `reconciler-core` decides what should happen, and the driver writes each decision to the journal
//! as an *intent*. This crate takes over from there. The [`Dispatcher`](dispatch::Dispatcher) calls
//! the right provider for each durable intent, within a deadline and a rate limit, and sends the
//! result back as a [`Report`](dispatch::Report). Nothing here makes decisions.
//!
//! - [`plugin`]: the traits that a provider implements. Start here to add one.
//! - [`provider`]: the built-in providers.
//! - [`conformance`]: the test suite that every provider must pass.
//! - [`dispatch`]: queues, limits and runs provider calls and health probes.
//! - [`service`]: runs a proxy for each service, and drains nodes before they are stopped.
//! - [`agent`]: the program that runs a workload on a node and reports to the driver.
//! - [`secret`]: reads secrets and redacts their values from all text.
//! - [`supply`]: checks the signatures and attestations of images.
//! - [`volume`]: declared volumes, with their snapshots and backups.
//! - [`logs`]: merges the output of many nodes into lines that are safe to show.
//! - [`output`]: reads the log files of local workloads.
//!
//! This crate is a facade over the internal crates in its folder.
//!
//! The features `docker`, `kubernetes` and `vast` enable the providers of those names.

mod compat;
mod internal;
#[doc(hidden)]
pub mod mirror;
pub mod provider;

#[doc(hidden)]
pub use executor_gateway::run_if_daemon;
#[doc(hidden)]
pub use executor_host::serve as serve_host;

#[doc(hidden)]
pub use crate::{compat::root::*, internal::*};

pub mod agent {
    //! The agent, which runs a workload on its node and reports to the driver.
    //!
    //! [`run()`] is the agent's main loop, configured by [`Settings`] from the environment. [`protocol`]
    //! defines the messages and those environment variables, and [`Grants`] issues join tokens on the
    //! driver's side. `reconciler-core` decides whether an agent may join; the listener is in `driver`.

    pub use executor_agent::{
        AgentError, Ended, Settings, SettingsError, exec_as_agent_child, run,
    };
    pub use executor_agent_api::join_token::Grants;

    pub mod protocol {
        //! The protocol between an agent and its driver: newline-delimited JSON over TLS.
        //!
        //! The agent sends a [`Greeting`] first. A frame that cannot be parsed ends the connection, and the
        //! agent reconnects.

        pub use executor_agent_api::protocol::{
            ATTEMPT_VAR, Answer, CERT_VAR, DRIVER_NAME, DRIVER_VAR, FENCE_VAR, Frames, FromAgent,
            Greeting, Hello, PORTS_VAR, ProbeRequest, RUN_VAR, SLOT_VAR, TAIL_BYTES, TOKEN_VAR,
            ToAgent, VERSION, Welcome, send,
        };
    }

    #[doc(hidden)]
    pub use crate::compat::agent::*;
}

pub mod conformance {
    //! The conformance suite, which every provider must pass, including third-party ones.
    //!
    //! [`run()`] creates a few real nodes, exercises each provider method, and cleans up.

    pub use executor_kit::conformance::{Check, Outcome, Report, SuiteOptions, run};

    #[doc(hidden)]
    pub use crate::compat::conformance::*;
}

pub mod dispatch {
    //! Sends durable intents to providers, and reports the results to the driver. See [`Dispatcher`].

    pub use executor_dispatch::{
        Access, AvailablePermits, Dispatcher, FenceReader, Notice, Now, Probing, Pulls, Report,
        ReportSink, Settings,
    };

    #[doc(hidden)]
    pub use crate::compat::dispatch::*;
}

pub mod logs {
    //! Merges the output of many slots into one stream of lines that are safe to show.

    pub use executor_logs::{
        LogBatch, LogLine, LogNotice, LogNoticeKind, LogOrigin, LogQuery, LogReader, LogRun,
        LogSlot, LogSource, from_factory, from_tail, without_colours,
    };
}

pub mod offer {
    //! A machine that a provider has for rent.

    pub use executor_plugin::offer::Offer;
}

pub mod output {
    //! Output files on this machine: rotation, reading across rotations, and the archive of previous
    //! attempts.

    pub use executor_output::{More, OutputReader, older, prune_archives, prune_daily_logs};
}

pub mod plugin {
    //! The traits that a provider implements, and the types that they use.
    //!
    //! To add a provider:
    //!
    //! 1. Implement [`ProviderPlugin`], which gets a machine, and [`ProvisionPlugin`], which runs the
    //!    workload on it.
    //! 2. Implement the traits of the optional [`Abilities`] that it has, such as [`Logs`].
    //! 3. Implement [`ProviderFactory`]. Its `build` joins the two in a [`CompositeProvider`].
    //! 4. Test the result with the conformance suite, `executor::conformance`.

    pub use executor_plugin::{
        Abilities, AccessError, Backend, BoxFuture, BuildError, Capabilities, ChunkStart,
        CompositeProvider, DataStore, EffectContext, Exec, ExecCall, ExecInput, ExecIo, ExecOutput,
        Exit, FENCE_FILE, FailedProbe, Fencing, ImageRequest, ImageResponse, ImageStore, ImageWant,
        Images, Leased, LogChunk, LogRequest, LogSender, Logs, Names, NodeRef, Offers,
        OptionProblem, OutputRequest, OutputSink, Preflight, ProbeCall, Provider, ProviderEnv,
        ProviderFactory, ProviderOptions, ProviderPlugin, ProvisionPlugin, PullProgress, Rate,
        ResourceCall, ResourceDirectory, ResourceHandler, SessionObservation, SessionSink,
        SiteDecl, Sites, SlotData, StartRequest, Stopped, TerminalSize, Tunnels, Usage,
        UsageSample, Warning, Warnings, WorkloadInspection, WorkloadQuery, highest_fence,
    };

    #[doc(hidden)]
    pub use crate::compat::plugin::*;
}

pub mod secret {
    //! Reads the secrets of nodes, and redacts their values from all text that is stored or shown.

    pub use executor_secret::{Lines, Missing, Secret, SecretEnv, Secrets};

    #[doc(hidden)]
    pub mod credential {
        //! Detects plaintext credentials in commands and values.

        pub use executor_secret::credential::{
            any_in, find, has_token, is_credential_variable, is_in_header, is_setting, values,
        };
    }
}

pub mod service {
    //! Runs the services of a run: one proxy process for each, fed with the nodes that get traffic.

    pub use executor_proxy::service::{RemoteDrain, Services, StandbyServices};
}

pub mod supply {
    //! Checks images against the run's supply policy.

    pub use executor_dispatch::supply::{Subject, SupplyGate, Verifier};
}

pub mod volume {
    //! Declared volumes: their lifecycle, and snapshots, backups and restores of their content.

    pub use executor_volume::{
        FileProperty, Manifest, NotKept, Restored, SavedCopy, Snapshots, Volume, VolumeError,
        VolumeReport, VolumeStore, VolumeUser,
    };
}
