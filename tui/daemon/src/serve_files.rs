//! `levelhead serve-files`: the workload of a static site.

use std::{
    net::{Ipv4Addr, TcpListener},
    path::PathBuf,
};

use clap::Args;
use executor_files::Site;
use tui_session::output::{
    exit::{Exit, Failure, Outcome},
    print,
};

#[derive(Debug, Args)]
pub struct ServeFiles {
    /// The folder to serve.
    dir: PathBuf,
    /// Port to listen on at 127.0.0.1.
    #[arg(long)]
    port: u16,
    /// The file in that folder for unknown pages, such as index.html.
    #[arg(long, value_name = "NAME")]
    fallback: Option<PathBuf>,
}

pub fn run(ServeFiles { dir, port, fallback }: &ServeFiles) -> Outcome {
    let site = Site::open(dir, fallback.as_deref()).map_err(|error| {
        Failure::new(Exit::Invalid, format!("cannot serve {}: {error}", dir.display()))
            .hint("name the folder that the site's build writes")
    })?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).map_err(|error| {
        Failure::new(Exit::Unavailable, format!("cannot listen on 127.0.0.1:{port}: {error}"))
            .hint("choose another --port")
    })?;
    print::line(format!("serving {} on 127.0.0.1:{port}", dir.display()));
    site.serve(listener).map_err(|error| Failure::internal("cannot serve the files", &error))?;
    Ok(Exit::Done)
}
