//! The address of a member, which has an IP address or a host name.

use std::net::{SocketAddr, ToSocketAddrs};
use std::str::FromStr;
use std::{fmt, io};

use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

const NAME_BYTES_MAX: usize = 254;
const LABEL_BYTES_MAX: usize = 63;

/// The address at which other nodes reach a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Address {
    /// An IP address with a port.
    Ip(SocketAddr),
    /// A host name and a port.
    Name(String, u16),
}

/// A text that is not an address.
#[derive(Debug, thiserror::Error)]
#[error("invalid socket address {0:?}; write an IP address or a host name with a port, such as db-1.example:7100")]
pub struct InvalidAddress(String);

impl Address {
    /// Returns the address unless it needs a lookup.
    pub fn ip(&self) -> Option<SocketAddr> {
        if let Address::Ip(address) = self { Some(*address) } else { None }
    }

    /// Looks up the name, which may block for many seconds. IPv4 is preferred unless `prefers_ipv6` is set.
    ///
    /// # Errors
    /// Returns an error if the name has no address.
    pub fn resolve(&self, prefers_ipv6: bool) -> io::Result<SocketAddr> {
        let mut found = match self {
            Address::Ip(address) => return Ok(*address),
            Address::Name(host, port) => (host.as_str(), *port).to_socket_addrs(),
        };
        let best = found.iter_mut().flatten().min_by_key(|address| address.is_ipv6() != prefers_ipv6);
        let reason = found.err().unwrap_or(io::ErrorKind::NotFound.into());
        best.ok_or_else(|| io::Error::new(reason.kind(), format!("cannot resolve {self}: {reason}")))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Address::Ip(address) => address.fmt(f),
            Address::Name(host, port) => write!(f, "{host}:{port}"),
        }
    }
}

impl FromStr for Address {
    type Err = InvalidAddress;

    fn from_str(text: &str) -> Result<Address, InvalidAddress> {
        let named = || {
            let (host, port) = text.split_once(':').filter(|(host, _)| is_host_name(host))?;
            Some(Address::Name(host.to_owned(), port.parse().ok()?))
        };
        text.parse().ok().map(Address::Ip).or_else(named).ok_or_else(|| InvalidAddress(text.to_owned()))
    }
}

/// A text of only digits and dots is a mistyped IP address.
fn is_host_name(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=LABEL_BYTES_MAX).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    text.len() <= NAME_BYTES_MAX
        && text.strip_suffix('.').unwrap_or(text).split('.').all(is_label)
        && !text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
}

impl Serialize for Address {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Address {
    /// An error gets its position only if it arises in a visitor.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Address, D::Error> {
        struct Text;
        impl Visitor<'_> for Text {
            type Value = Address;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an IP address or a host name with a port")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Address, E> {
                text.parse().map_err(E::custom)
            }
        }
        deserializer.deserialize_str(Text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_ip_addresses_need_a_port() {
        for text in ["10.0.0.1:7100", "[::1]:7100", "db_1:7100", "db-0.db.svc.cluster.local.:7100"] {
            assert_eq!(text.parse::<Address>().unwrap().to_string(), text);
        }
        for text in ["db", "db:", ":7100", "db:70000", "10.0.1:7100", "10.0.0.256:1", "::1:7100", "a b:1", "a..b:1"] {
            assert!(text.parse::<Address>().is_err(), "{text}");
        }
    }
}
