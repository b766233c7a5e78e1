//! The connection to a node: plain TCP, or a stream that another host passes on.

use std::{
    io::{self, IoSlice},
    net::{IpAddr, SocketAddr},
    pin::Pin,
    task::{Context, Poll},
};

use executor_plugin::BoxFuture;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};

use crate::protocol::Route;

/// Any byte stream.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// The way to the nodes of another host.
pub trait Way: Send + Sync {
    fn connect<'a>(&'a self, route: &'a Route) -> BoxFuture<'a, io::Result<Box<dyn Stream>>>;

    /// True while the host is known not to answer.
    fn is_down(&self) -> bool;

    /// Resolves once it is.
    fn until_down(&self) -> BoxFuture<'_, ()>;
}

/// A connection to a node.
pub enum Upstream {
    Tcp(TcpStream),
    Passed(Box<dyn Stream>),
}

impl Upstream {
    fn inner(self: Pin<&mut Self>) -> Pin<&mut dyn Stream> {
        Pin::new(match self.get_mut() {
            Self::Tcp(stream) => stream as &mut dyn Stream,
            Self::Passed(stream) => stream.as_mut(),
        })
    }

    /// Makes the node see an error when this is dropped. A passed stream that is not shut down does.
    pub fn reset_on_close(&self) {
        if let Self::Tcp(stream) = self {
            crate::session::reset_on_close(stream);
        }
    }
}

impl AsyncRead for Upstream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.inner().poll_read(cx, buf)
    }
}

impl AsyncWrite for Upstream {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.inner().poll_write(cx, buf)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.inner().poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.inner().poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.inner().poll_shutdown(cx)
    }
}

/// The header of version 1 of the PROXY protocol, which more servers read than version 2.
pub(crate) fn proxy_header(from: SocketAddr, to: SocketAddr) -> String {
    let (source, target) = (from.ip().to_canonical(), to.ip().to_canonical());
    let family = match (source, target) {
        (IpAddr::V4(_), IpAddr::V4(_)) => "TCP4",
        (IpAddr::V6(_), IpAddr::V6(_)) => "TCP6",
        (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => {
            return "PROXY UNKNOWN\r\n".to_owned();
        }
    };
    format!("PROXY {family} {source} {target} {} {}\r\n", from.port(), to.port())
}

#[cfg(test)]
mod tests {
    #[test]
    fn proxy_header_names_an_ipv4_client_of_a_dual_stack_listener_as_ipv4() {
        let header =
            |from: &str, to: &str| super::proxy_header(from.parse().unwrap(), to.parse().unwrap());
        assert_eq!(
            header("[::ffff:10.0.0.9]:5000", "[::ffff:10.0.0.1]:80"),
            "PROXY TCP4 10.0.0.9 10.0.0.1 5000 80\r\n"
        );
        assert_eq!(
            header("[fd00::9]:5000", "[fd00::1]:80"),
            "PROXY TCP6 fd00::9 fd00::1 5000 80\r\n"
        );
    }
}
