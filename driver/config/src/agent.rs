//! The `[agent]` table: where the driver listens for agents, and the address that they connect to.

use std::net::{Ipv4Addr, SocketAddr};

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::{At, Section},
};

/// The address on which a driver accepts connections from agents.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct AgentListenConfig {
    /// The address to bind. With port 0 the system chooses a port, and later drivers reuse it.
    pub listen: SocketAddr,
    /// The `HOST:PORT` that agents connect to, if it differs from `listen`. Several are separated
    /// by commas.
    pub address: Option<String>,
}

impl Default for AgentListenConfig {
    fn default() -> Self {
        Self { listen: (Ipv4Addr::LOCALHOST, 0).into(), address: None }
    }
}

pub(crate) fn read(root: &Section<'_>, out: &mut Report) -> AgentListenConfig {
    let section = root.sub("agent", &keys::AGENT, out);
    let (listen, address) = (section.text("listen", out), section.text("address", out));
    let mut config = AgentListenConfig::default();
    if let Some(listen) = &listen {
        match listen.value.parse() {
            Ok(address) => config.listen = address,
            Err(_no_address) => {
                report_invalid(listen, "use IP:PORT, such as `listen = \"10.0.0.5:7443\"`", out);
            }
        }
    }
    if let Some(address) = &address {
        if address.value.split(',').all(is_host_and_port) {
            config.address = Some(address.value.to_owned());
        } else {
            report_invalid(
                address,
                "use HOST:PORT, such as `address = \"driver.example:7443\"`",
                out,
            );
        }
    }
    let wildcard = listen.filter(|_| config.listen.ip().is_unspecified() && address.is_none());
    if let Some(listen) = wildcard {
        let message = "`address` is required when listening on all interfaces";
        let hint = "add the address at which nodes reach this machine: `address = \"HOST:PORT\"`";
        out.push(Diagnostic::new(listen.span, message).hint(hint));
    }
    config
}

fn report_invalid(text: &At<&str>, hint: &str, out: &mut Report) {
    let message = format!("`{}` is not a valid address", text.value);
    out.push(Diagnostic::new(text.span.clone(), message).hint(hint));
}

pub(super) fn is_host_and_port(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    let host_is_plain = !host.is_empty()
        && host.len() <= 253
        && host.bytes().all(|b| b.is_ascii_alphanumeric() || b".-_:[]".contains(&b));
    host_is_plain && port.parse::<u16>().is_ok_and(|port| port > 0)
}
