//! Lists the TCP connections that a host has accepted, from the kernel's socket tables.
//!
//! Reading a table is slow even if it is empty, because the kernel scans a hash table that all namespaces share.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr, SocketAddrV4};
use std::{fs, io};

use procfs::FromReadSI;
use procfs::net::{TcpNetEntries, TcpState};

/// Returns the established connections to listening ports of this thread's network namespace, as (server, caller).
pub(super) fn accepted_connections() -> io::Result<Vec<(SocketAddrV4, SocketAddrV4)>> {
    let path = |name: &str| format!("/proc/thread-self/net/{name}");
    let read = |name| TcpNetEntries::from_file(path(name), procfs::current_system_info()).map_err(io::Error::other);
    let mut sockets = read("tcp")?.0;
    // A server that binds `[::]` has its IPv4 connections in the second table, which a kernel without IPv6 lacks.
    if fs::read_to_string(path("sockstat6")).is_ok_and(|counts| !counts.contains("TCP6: inuse 0\n")) {
        sockets.extend(read("tcp6")?.0);
    }

    let in_state = |state| {
        let matching = sockets.iter().filter(move |socket| socket.state == state);
        matching.filter_map(|socket| ipv4(socket.local_address).zip(ipv4(socket.remote_address)))
    };
    let ports: BTreeSet<u16> = in_state(TcpState::Listen).map(|(local, _)| local.port()).collect();
    Ok(in_state(TcpState::Established).filter(|(local, _)| ports.contains(&local.port())).collect())
}

fn ipv4(end: SocketAddr) -> Option<SocketAddrV4> {
    let address = match end.ip() {
        IpAddr::V4(address) => address,
        IpAddr::V6(address) => address.to_ipv4()?,
    };
    Some(SocketAddrV4::new(address, end.port()))
}
