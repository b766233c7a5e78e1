//! Chooses between an instance's own SSH port and the proxy of Vast.ai.
//!
//! The direct way is faster, but a host's router may not forward a port that Vast.ai lists.

use std::time::Duration;

use reconciler_model::observed::Endpoint;
use tokio::{io::AsyncReadExt as _, net::TcpStream, time::timeout};

use super::{
    instance::{Instance, State},
    machines::Machines,
};

const GREETING_TIME_MAX: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    Direct,
    Proxy,
}

impl Machines {
    /// The address of the instance's SSH server. It is the direct one while neither answers.
    pub(super) async fn endpoint_of(&self, instance: &Instance) -> Option<Endpoint> {
        let mut route = self.note(instance.id, |notes| notes.route);
        if route.is_none()
            && instance.state == State::Running
            && let (Some(direct), Some(proxy)) = (&instance.ssh, &instance.proxy)
        {
            // If the proxy has answered, sshd is up, and a direct port that is still silent is closed.
            let has_proxy = has_sshd(proxy).await;
            route = if has_sshd(direct).await {
                Some(Route::Direct)
            } else {
                has_proxy.then_some(Route::Proxy)
            };
            self.note(instance.id, |notes| notes.route = route);
        }
        instance.endpoint(route.unwrap_or(Route::Direct))
    }
}

async fn has_sshd((host, port): &(String, u16)) -> bool {
    let read = async {
        let mut greeting = [0; 4];
        TcpStream::connect((host.as_str(), *port)).await?.read_exact(&mut greeting).await?;
        std::io::Result::Ok(greeting == *b"SSH-")
    };
    matches!(timeout(GREETING_TIME_MAX, read).await, Ok(Ok(true)))
}
