//! Resolves the host name of a peer for a dial.

use std::io;
use std::net::SocketAddr;

use tokio::sync::oneshot;

use crate::config::Address;

/// Returns an address that `endpoint` can dial. The system's resolver limits the time, and the number of
/// concurrent dials limits the threads.
pub(super) async fn resolve(address: &Address, endpoint: &quinn::Endpoint) -> io::Result<SocketAddr> {
    if let Some(address) = address.ip() {
        return Ok(address);
    }
    let prefers_ipv6 = endpoint.local_addr()?.is_ipv6();
    let address = address.clone();
    let (sender, result) = oneshot::channel();
    // A blocking task of the runtime would delay the node's exit until the lookup timed out.
    std::thread::Builder::new().name("lookup".to_owned()).spawn(move || sender.send(address.resolve(prefers_ipv6)))?;
    result.await.map_err(io::Error::other)?
}
