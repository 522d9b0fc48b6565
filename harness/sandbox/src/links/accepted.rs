//! Lists the TCP connections that a host has accepted, from the kernel's socket tables.
//!
//! Reading a table is slow even if it is empty, because the kernel scans a hash table that all namespaces share.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddrV4};
use std::{fs, io};

use hearsay_support::SortedSet;

const ESTABLISHED: &str = "01";
const LISTENING: &str = "0A";

/// Returns the established connections to listening ports of this thread's network namespace, as (server, caller).
pub(super) fn accepted_connections() -> io::Result<Vec<(SocketAddrV4, SocketAddrV4)>> {
    // A server that binds `[::]` has its IPv4 connections in the second table, which a kernel without IPv6 lacks.
    let read = |name: &str| fs::read_to_string(format!("/proc/thread-self/net/{name}"));
    let mut tables = read("tcp")?;
    if read("sockstat6").is_ok_and(|counts| !counts.contains("TCP6: inuse 0\n")) {
        tables += &read("tcp6")?;
    }

    let sockets: Vec<_> = tables.lines().filter_map(parse_row).collect();

    let in_state = |wanted| sockets.iter().filter(move |(_, state)| *state == wanted).map(|(ends, _)| *ends);
    let ports: SortedSet<u16> = in_state(LISTENING).map(|(local, _)| local.port()).collect();
    Ok(in_state(ESTABLISHED).filter(|(local, _)| ports.contains(&local.port())).collect())
}

/// Returns the local and the remote end of a socket, and its state.
fn parse_row(row: &str) -> Option<((SocketAddrV4, SocketAddrV4), &str)> {
    let mut columns = row.split_whitespace().skip(1);
    Some(((parse_end(columns.next()?)?, parse_end(columns.next()?)?), columns.next()?))
}

/// Parses an end such as `0100420A:1F40`. The address consists of 32-bit words in the machine's byte order.
fn parse_end(text: &str) -> Option<SocketAddrV4> {
    let (address, port) = text.split_once(':')?;
    let word = |at: usize| u32::from_str_radix(address.get(at..at + 8)?, 16).ok().map(u32::to_ne_bytes);
    let address = match (0..address.len()).step_by(8).map(word).collect::<Option<Vec<_>>>()?.as_slice() {
        [word] => Ipv4Addr::from(*word),
        words => Ipv6Addr::from(<[u8; 16]>::try_from(words.as_flattened()).ok()?).to_ipv4()?,
    };
    Some(SocketAddrV4::new(address, u16::from_str_radix(port, 16).ok()?))
}
