//! The JSON Schema of the cluster file and the `OpenAPI` document, checked with outside validators.

mod api;
#[cfg(all(feature = "docker", feature = "kubernetes", feature = "vast"))]
mod file;
