//! The traits that a provider implements, and the types that they use.
//!
//! To add a provider:
//!
//! 1. Implement [`ProviderPlugin`], which gets a machine, and [`ProvisionPlugin`], which runs the
//!    workload on it.
//! 2. Implement [`ProviderFactory`]. Its `build` joins the two in a [`CompositeProvider`].
//! 3. Test the result with the conformance suite, `executor::conformance`.

mod abilities;
mod access;
mod backend;
mod bootstrap;
mod capabilities;
mod composite;
mod data;
mod factory;
mod fence_file;
mod image;
mod lease;
#[doc(hidden)]
pub mod platform;
mod preflight;
mod prepare;
mod probe;
mod provider;
mod resource;
mod session;
mod warning;
mod written;

pub use abilities::{
    Abilities, Exec, Gpus, HostName, Images, Logs, Names, Offers, Usage, Warnings,
};
pub use access::{
    AccessError, ChunkStart, ExecCall, ExecInput, ExecIo, ExecOutput, ExecStop, FailedProbe,
    Gateways, ImageStore, LogChunk, LogRequest, LogSender, MachineLimit, NodeRef, RentedMachines,
    Sites, TerminalSize, Tunnels, UsageSample,
};
pub use backend::Backend;
pub use bootstrap::{ProvisionPlugin, WorkloadInspection, WorkloadQuery};
pub use capabilities::{Capabilities, Fencing, Rate, SiteDecl};
pub use composite::CompositeProvider;
pub use data::{DataStore, SlotData};
pub use factory::{
    BuildError, OptionProblem, OutputRequest, OutputSink, ProviderEnv, ProviderFactory,
    ProviderOptions,
};
pub use fence_file::{FENCE_FILE, highest_fence};
pub use image::{ImageRequest, ImageResponse, ImageWant, Preparing, PullProgress};
pub use lease::ProviderPlugin;
pub use preflight::Preflight;
pub use prepare::{ImageLoader, Preparation, Prepare, Stage, StageSink};
pub use probe::{BECOMING_READY, INDIRECT_PORTS, NOT_PASSED, ProbeCall};
pub use provider::{BoxFuture, EffectContext, Exit, Leased, Provider, Stopped};
pub use resource::{Defect, ResourceCall, ResourceDirectory, ResourceHandler};
pub use session::{SessionObservation, SessionSink, StartRequest};
pub use warning::Warning;
#[doc(hidden)]
pub use written::{
    ContainerFiles, KeptPath, MissingFiles, ReleaseContent, Replaced, WantedMount, Written,
    WrittenFiles,
};
