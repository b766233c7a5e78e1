//! Follows `docs/guides/move-to-kubernetes.md` under load, from the file that `init` writes for a server.
#![cfg(feature = "docker")]

mod guide;
mod reader;
mod visitors;
