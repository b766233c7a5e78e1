//! `levelhead port`: prints the address of a service. `exec::forward` has `--forward`.

use std::net::{Ipv4Addr, SocketAddr};

use driver_protocol::ResourceView;
use reconciler_core::{id::ResourceKind, resource::ResourceStatus};
use serde_json::json;
use tui_session::{
    args::flags::FileFlag,
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};

#[derive(Debug, clap::Args)]
pub struct Port {
    /// A service such as `web`, or with --forward a node such as `train-0`.
    #[arg(value_name = "SERVICE|NODE")]
    pub name: String,
    /// A port on which a program in the node listens, by default its first one in `boot.ports`.
    #[arg(value_name = "PORT", requires = "forward", value_parser = clap::value_parser!(u16).range(1..))]
    pub number: Option<u16>,
    /// Listen on this machine, and pass connections on to PORT until Ctrl-C.
    #[arg(long)]
    pub forward: bool,
    #[command(flatten)]
    pub file: FileFlag,
}

/// Prints the `HOST:PORT` at which programs on the driver's machine reach a service.
pub async fn run(context: &Context, args: &Port) -> Outcome {
    let name = args.name.as_str();
    let mut services = context.resources().await?;
    services.retain(|it| it.id.kind == ResourceKind::Service);
    let found = services.iter().find(|it| it.id.name.as_str() == name);
    let listen = found.and_then(|it| it.location.as_ref()?.parse::<SocketAddr>().ok());
    let Some((service, listen)) = found.zip(listen) else {
        return Err(missing(context, name, found));
    };
    if service.status != ResourceStatus::Ready {
        print::note(format!("service {name}: {}", service.reason));
    }
    let host = if listen.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { listen.ip() };
    let (address, port) = (SocketAddr::new(host, listen.port()), listen.port());
    if context.global.json {
        print::json(&json!({
            "service": name, "address": address, "host": host, "port": port, "listen": listen
        }))?;
    } else {
        print::line(address.to_string());
    }
    Ok(Exit::Done)
}

fn missing(context: &Context, name: &str, found: Option<&ResourceView>) -> Failure {
    let shape = &context.loaded.shape;
    let declared: Vec<_> = shape.services().map(|(name, _)| name.as_str()).collect();
    if let Some(service) = found.filter(|it| it.status == ResourceStatus::Failing) {
        let text = format!("service `{name}` has no address: {}", service.reason);
        return Failure::new(Exit::Invalid, text).hint("levelhead status");
    }
    if found.is_some() || declared.contains(&name) {
        let text = format!("service `{name}` is not running");
        return Failure::new(Exit::Invalid, text).hint("levelhead up");
    }
    let hint = if shape.groups().any(|group| group.group.as_str() == name) {
        format!("add [service.{name}] to the file to give the group one address")
    } else if declared.is_empty() {
        "add [service.NAME] to the file, with the name of a group".to_owned()
    } else {
        format!("the services are: {}", declared.join(", "))
    };
    Failure::new(Exit::Invalid, format!("there is no service `{name}`")).hint(hint)
}
