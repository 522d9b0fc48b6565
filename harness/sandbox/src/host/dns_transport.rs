//! Carries the messages of the [DNS server](super::dns) over UDP and TCP (RFC 1035 and RFC 7766).

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

/// The time after which an idle connection is closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// The most connections that are served at once. Resolvers repeat a query whose connection is closed.
const CONNECTIONS_MAX: usize = 256;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Transport {
    Udp,
    Tcp,
}

/// Returns the reply to a query from an address, if it gets one.
pub(super) trait Responder: Fn(&[u8], Ipv4Addr, Transport) -> Option<Vec<u8>> + Send + Sync + 'static {}

impl<F: Fn(&[u8], Ipv4Addr, Transport) -> Option<Vec<u8>> + Send + Sync + 'static> Responder for F {}

/// Answers queries until the process ends.
pub(super) fn listen(address: (Ipv4Addr, u16), respond: impl Responder) -> io::Result<()> {
    let socket = UdpSocket::bind(address)?;
    let listener = TcpListener::bind(address)?;
    let respond = Arc::new(respond);
    let for_datagrams = Arc::clone(&respond);
    thread::Builder::new().name("dns".to_owned()).spawn(move || serve_datagrams(&socket, &*for_datagrams))?;
    thread::Builder::new().name("dns-tcp".to_owned()).spawn(move || accept(&listener, &respond))?;
    Ok(())
}

fn serve_datagrams(socket: &UdpSocket, respond: &impl Responder) {
    let mut query = vec![0; u16::MAX.into()];
    loop {
        match socket.recv_from(&mut query) {
            Ok((length, SocketAddr::V4(sender))) => {
                let reply = respond(&query[..length], *sender.ip(), Transport::Udp);
                // The resolver retries if the reply is lost.
                drop(reply.map(|bytes| socket.send_to(&bytes, sender)));
            }
            Err(error) if error.kind() != io::ErrorKind::Interrupted => return,
            _ => {}
        }
    }
}

fn accept(listener: &TcpListener, respond: &Arc<impl Responder>) {
    loop {
        match listener.accept() {
            Ok((stream, SocketAddr::V4(sender))) if Arc::strong_count(respond) <= CONNECTIONS_MAX => {
                let respond = Arc::clone(respond);
                drop(thread::Builder::new().spawn(move || serve_connection(stream, *sender.ip(), &*respond)));
            }
            Err(error) if ![io::ErrorKind::Interrupted, io::ErrorKind::ConnectionAborted].contains(&error.kind()) => {
                return;
            }
            _ => {}
        }
    }
}

/// Answers messages, each of which follows its length, until the resolver closes the connection.
fn serve_connection(mut stream: TcpStream, sender: Ipv4Addr, respond: &impl Responder) -> io::Result<()> {
    stream.set_read_timeout(Some(IDLE_TIMEOUT))?;
    stream.set_write_timeout(Some(IDLE_TIMEOUT))?;
    loop {
        let mut length = [0; 2];
        stream.read_exact(&mut length)?;
        let mut query = vec![0; u16::from_be_bytes(length).into()];
        stream.read_exact(&mut query)?;
        if let Some(reply) = respond(&query, sender, Transport::Tcp) {
            let length = u16::try_from(reply.len()).map_err(io::Error::other)?;
            stream.write_all(&[&length.to_be_bytes(), &reply[..]].concat())?;
        }
    }
}
