//! The client side of the broadcast and cluster-option workloads. Clients publish unique numbers
//! and read which numbers each node has received.
//!
//! - A broadcast's payload is the number in decimal. Deliveries belong to one process of a node, so
//!   a restarted node starts with none.
//! - An option is published as `schema.tN`. Options are durable and survive restarts.
//! - Shared options are named `schema.sharedN` and are read individually.

use hearsay_core::{ClientRequest, ClientResponse, Key, KnownMember, LocalEntry, NodeId, Value, WallTime};
use hearsay_support::internal::OrderBy;
use hearsay_workloads::{DataKind, NEWS};

use super::values::{FOREIGN_NUMBER, decode_value, encode_value};

/// The maximum number of deliveries, options or members that a node returns in one response.
const PAGE_LIMIT: u32 = 100_000;

/// The decoded result of a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Received {
    /// The published numbers that a node has, and the name of the node. For broadcasts, the name
    /// includes the incarnation.
    Published(Vec<u64>, String),
    /// The value of a shared option.
    Shared(Option<u64>),
}

/// Returns the request that publishes `value` or assigns it to a shared option.
pub(super) fn publish(kind: DataKind, key: &str, value: u64) -> ClientRequest {
    match (kind, key) {
        (DataKind::Broadcast, _) => ClientRequest::Publish { payload: encode_value(value) },
        (_, NEWS) => ClientRequest::SetOption { name: format!("schema.t{value}"), value: value.to_string() },
        (_, shared) => ClientRequest::SetOption { name: format!("schema.{shared}"), value: value.to_string() },
    }
}

/// Returns the request that reads all of a node's deliveries or options.
pub(super) fn read_request(kind: DataKind) -> ClientRequest {
    match kind {
        DataKind::Broadcast => ClientRequest::Deliveries { after: 0, limit: PAGE_LIMIT },
        _ => ClientRequest::Options { after: None, limit: PAGE_LIMIT },
    }
}

/// Returns the requests whose responses are compared between nodes to check convergence.
pub fn looks_at_node(kind: DataKind) -> Vec<ClientRequest> {
    match kind {
        DataKind::Broadcast => vec![read_request(kind)],
        _ => vec![read_request(kind), ClientRequest::Members { after: None, limit: PAGE_LIMIT }],
    }
}

/// Decodes the response to a read of `key`. Sets `corrupt` if it has bytes that no client published.
///
/// # Errors
/// Returns a message if the response is incomplete.
pub(super) fn decode_read(
    key: &str,
    node: &str,
    response: ClientResponse,
    corrupt: &mut Option<String>,
) -> Result<Received, String> {
    let mut decode = |value: &Value| {
        decode_value(value).unwrap_or_else(|error| {
            *corrupt = Some(error);
            FOREIGN_NUMBER
        })
    };

    match response {
        ClientResponse::Deliveries { deliveries, missed, incarnation, .. } => {
            require_complete(missed)?;
            let numbers = deliveries.iter().map(|delivered| decode(&delivered.payload)).collect();
            Ok(Received::Published(numbers, process_name(node, incarnation)))
        }
        ClientResponse::Options { more: true, .. } => Err("the node has more options than one answer holds".to_owned()),
        ClientResponse::Options { options, .. } => {
            let mut number = |text: &str| decode(&Value(text.as_bytes().to_vec()));
            if key != NEWS {
                let shared = options.iter().find(|row| row.name.strip_prefix("schema.") == Some(key));
                return Ok(Received::Shared(shared.map(|row| number(&row.option.value))));
            }
            let tables = options.iter().filter(|row| row.name.starts_with("schema.t"));
            let numbers = tables.map(|row| number(&row.option.value)).collect();
            Ok(Received::Published(numbers, node.to_owned()))
        }
        _ => Err("the node sent a response of the wrong type".to_owned()),
    }
}

/// Returns the name that histories use for one process of a node.
pub(super) fn process_name(node: &str, incarnation: u64) -> String {
    format!("{node}#{incarnation:x}")
}

/// Converts a response to one of [`looks_at_node`] into store entries, so that nodes can be
/// compared like replicas.
///
/// Every node that is compared is alive, so no member should be marked down. The entry for such a
/// marker is stamped with the reporting node, which makes it differ between any two nodes.
///
/// # Errors
/// Returns a message if the response is incomplete or reports a failure.
pub fn entries_of_node(node: NodeId, response: ClientResponse) -> Result<Vec<LocalEntry>, String> {
    let mut entries: Vec<LocalEntry> = match response {
        ClientResponse::Deliveries { deliveries, missed, .. } => {
            require_complete(missed)?;
            let entry = |payload: Value| LocalEntry {
                key: Key([b"broadcast ", payload.0.as_slice()].concat()),
                stamp: WallTime(0),
                value: Some(payload),
            };
            deliveries.into_iter().map(|delivered| entry(delivered.payload)).collect()
        }
        ClientResponse::Options { options, more: false } => options
            .into_iter()
            .map(|row| LocalEntry {
                // Clients name shared options without the prefix.
                key: Key(row.name.trim_start_matches("schema.").as_bytes().to_vec()),
                stamp: WallTime(row.option.version << 16 | u64::from(row.option.origin.0)),
                value: Some(Value(row.option.value.into_bytes())),
            })
            .collect(),
        ClientResponse::Members { members, more: false } => {
            let entry = |field: &str, subject: NodeId, stamp: u64, value: u64| LocalEntry {
                key: Key(format!("member {subject} {field}").into_bytes()),
                stamp: WallTime(stamp),
                value: Some(encode_value(value)),
            };
            let mut entries = Vec::new();
            for KnownMember { member, down } in members {
                entries.push(entry("incarnation", member.node, member.incarnation, member.incarnation));
                entries.push(entry("state", member.node, member.incarnation, member.state as u64));
                entries.extend(down.map(|by| entry("marked down", member.node, node.0.into(), by.0.into())));
            }
            entries
        }
        ClientResponse::Failed(error) => return Err(error.message),
        _ => return Err(format!("{node} sent an incomplete response, or a response of the wrong type")),
    };

    entries.order_by(|a, b| a.key.cmp(&b.key));
    entries.dedup_by(|a, b| a.key == b.key);
    Ok(entries)
}

fn require_complete(missed: u64) -> Result<(), String> {
    if missed > 0 {
        return Err(format!("the node has forgotten {missed} of its deliveries: publish less"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use hearsay_core::dissemination::MessageId;
    use hearsay_core::metadata::{Member, OptionRecord};
    use hearsay_core::{Delivered, NodeOption};

    use super::*;

    fn decode_read(key: &str, node: &str, response: ClientResponse) -> Result<Received, String> {
        super::decode_read(key, node, response, &mut None)
    }

    fn deliveries(numbers: &[&str], missed: u64) -> ClientResponse {
        let id = MessageId { origin: NodeId(1), incarnation: 1, sequence: 0 };
        let delivered = |text: &&str| Delivered { number: 1, id, payload: Value(text.as_bytes().to_vec()) };
        let deliveries = numbers.iter().map(delivered).collect();
        ClientResponse::Deliveries { deliveries, next: 0, missed, incarnation: 0x2a }
    }

    fn options(rows: &[(&str, &str)], more: bool) -> ClientResponse {
        let row = |(name, value): &(&str, &str)| {
            let option = OptionRecord { version: 2, origin: NodeId(3), value: (*value).to_owned() };
            NodeOption { name: (*name).to_owned(), option }
        };
        ClientResponse::Options { options: rows.iter().map(row).collect(), more }
    }

    #[test]
    fn deliveries_belong_to_a_process_and_options_to_a_node() {
        let received = decode_read(NEWS, "n3", deliveries(&["7", "9", "7"], 0));
        assert_eq!(received, Ok(Received::Published(vec![7, 9, 7], "n3#2a".to_owned())));
        let rows = [("schema.shared1", "5"), ("schema.t7", "7"), ("read_repair", "async")];
        assert_eq!(decode_read(NEWS, "n3", options(&rows, false)), Ok(Received::Published(vec![7], "n3".to_owned())));
        assert_eq!(decode_read("shared1", "n3", options(&rows, false)), Ok(Received::Shared(Some(5))));
        assert_eq!(decode_read("shared2", "n3", options(&rows, false)), Ok(Received::Shared(None)));
    }

    #[test]
    fn corrupt_bytes_are_read_as_a_number_that_no_client_published() {
        for (text, number) in [("7", 7), ("7#", FOREIGN_NUMBER)] {
            for response in [deliveries(&[text], 0), options(&[("schema.t7", text)], false)] {
                let mut corrupt = None;
                let received = super::decode_read(NEWS, "n3", response, &mut corrupt);
                assert!(matches!(received, Ok(Received::Published(numbers, _)) if numbers == [number]));
                assert_eq!(corrupt.is_some(), number == FOREIGN_NUMBER);
            }
        }
    }

    #[test]
    fn incomplete_responses_are_errors() {
        for (response, expected) in [
            (deliveries(&["7"], 3), "forgotten 3"),
            (options(&[], true), "more options"),
            (ClientResponse::Replicas(Vec::new()), "wrong type"),
        ] {
            assert!(decode_read(NEWS, "n3", response).is_err_and(|error| error.contains(expected)), "{expected}");
        }
        assert!(entries_of_node(NodeId(1), deliveries(&["7"], 1)).is_err());
        assert!(entries_of_node(NodeId(1), options(&[], true)).is_err());
    }

    #[test]
    fn entries_ignore_duplicates_and_expose_down_markers() {
        let entries = entries_of_node(NodeId(1), deliveries(&["9", "7", "9"], 0)).unwrap();
        let keys: Vec<&[u8]> = entries.iter().map(|entry| entry.key.0.as_slice()).collect();
        assert_eq!(keys, [b"broadcast 7", b"broadcast 9"]);
        let entries = entries_of_node(NodeId(1), options(&[("schema.t7", "7")], false)).unwrap();
        assert_eq!(entries[0].stamp, WallTime(2 << 16 | 3));
        let known = |down| KnownMember { member: Member { incarnation: 4, ..Member::configured(NodeId(3), 8) }, down };
        let entries = |at: u16, down| {
            let response = ClientResponse::Members { members: vec![known(down)], more: false };
            entries_of_node(NodeId(at), response).unwrap()
        };
        assert_eq!(entries(1, None), entries(2, None));
        assert_ne!(entries(1, Some(NodeId(5))), entries(2, Some(NodeId(5))), "no two agree on a mark");
    }
}
