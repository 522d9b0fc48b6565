//! The client side of the broadcast and cluster-option workloads. Clients publish unique numbers
//! and read which numbers each node has received.
//!
//! - A broadcast's payload is the number in decimal. Deliveries belong to one process of a node, so
//!   a restarted node starts with none.
//! - An option is published as `schema.tN`. Options are durable and survive restarts.
//! - Shared options are named `schema.sharedN` and are read individually.

use hearsay_checkers::{Event, Items};
use hearsay_core::{ClientRequest, ClientResponse, Key, KnownMember, LocalEntry, NodeId, Value, WallTime};
use hearsay_faults::ActionError;
use hearsay_workloads::{DataKind, NEWS};

use super::values::{FOREIGN_NUMBER, decode_value, encode_value};

/// The maximum number of deliveries, options or members that a node returns in one response.
const PAGE_LIMIT: u32 = 100_000;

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

/// Puts the response to a read in its event, which gets an error if it has bytes that no client published.
///
/// # Errors
/// Returns a message if the response is incomplete.
pub(super) fn decode_read(event: &mut Event, response: ClientResponse) -> Result<(), String> {
    let mut decode =
        |value: &Value| decode_value(value).map_err(|error| event.error = Some(error.0)).unwrap_or(FOREIGN_NUMBER);
    match response {
        ClientResponse::Deliveries { deliveries, missed, incarnation, .. } => {
            require_complete(missed)?;
            event.items = Some(Items::Numbers(deliveries.iter().map(|delivered| decode(&delivered.payload)).collect()));
            event.node = event.node.as_ref().map(|node| process_name(node, incarnation));
        }
        ClientResponse::Options { options, more: false } => {
            let mut number = |text: &str| decode(&Value(text.as_bytes().to_vec()));
            let tables = options.iter().filter(|row| row.name.starts_with("schema.t"));
            let shared = options.iter().find(|row| row.name.strip_prefix("schema.") == Some(&event.key));
            match event.key == NEWS {
                true => event.items = Some(Items::Numbers(tables.map(|row| number(&row.option.value)).collect())),
                false => event.value = shared.map(|row| number(&row.option.value)),
            }
        }
        ClientResponse::Options { .. } => return Err("the node has more options than one answer holds".to_owned()),
        _ => return Err("the node sent a response of the wrong type".to_owned()),
    }
    Ok(())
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
pub fn entries_of_node(node: NodeId, response: ClientResponse) -> Result<Vec<LocalEntry>, ActionError> {
    let entry =
        |key: &[u8], stamp, value| LocalEntry { key: Key(key.to_vec()), stamp: WallTime(stamp), value: Some(value) };
    let mut entries = Vec::new();
    match response {
        ClientResponse::Deliveries { deliveries, missed, .. } => {
            require_complete(missed).map_err(ActionError)?;
            for payload in deliveries.into_iter().map(|delivered| delivered.payload) {
                entries.push(entry(&[b"broadcast ", payload.0.as_slice()].concat(), 0, payload));
            }
        }
        ClientResponse::Options { options, more: false } => {
            for row in options {
                // Clients name shared options without the prefix.
                let name = row.name.trim_start_matches("schema.").as_bytes();
                let stamp = row.option.version << 16 | u64::from(row.option.origin.0);
                entries.push(entry(name, stamp, Value(row.option.value.into_bytes())));
            }
        }
        ClientResponse::Members { members, more: false } => {
            for KnownMember { member, down } in members {
                let key = |field| format!("member {} {field}", member.node).into_bytes();
                entries.push(entry(&key("incarnation"), member.incarnation, encode_value(member.incarnation)));
                entries.push(entry(&key("state"), member.incarnation, encode_value(member.state as u64)));
                entries.extend(down.map(|by| entry(&key("marked down"), node.0.into(), encode_value(by.0.into()))));
            }
        }
        ClientResponse::Failed(error) => return Err(ActionError(error.message)),
        _ => return Err(ActionError(format!("{node} sent an incomplete response, or a response of the wrong type"))),
    }

    entries.sort_by(|a, b| a.key.cmp(&b.key));
    entries.dedup_by(|a, b| a.key == b.key);
    Ok(entries)
}

fn require_complete(missed: u64) -> Result<(), String> {
    if missed > 0 { Err(format!("the node has forgotten {missed} of its deliveries: publish less")) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use hearsay_core::dissemination::MessageId;
    use hearsay_core::metadata::{Member, OptionRecord};
    use hearsay_core::{Delivered, NodeOption};

    use super::*;

    /// Returns the completion of a read at n3.
    fn read(key: &str, response: ClientResponse) -> Result<Event, String> {
        let line = serde_json::json!({"index": 0, "time": 0, "type": "ok", "process": 0, "f": "read", "key": key, "value": null, "node": "n3"});
        let mut event = serde_json::from_value(line).unwrap();
        decode_read(&mut event, response).map(|()| event)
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
        let published = |response| read(NEWS, response).map(|event| (event.items.unwrap(), event.node.unwrap()));
        assert_eq!(published(deliveries(&["7", "9", "7"], 0)), Ok((Items::Numbers(vec![7, 9, 7]), "n3#2a".to_owned())));
        let rows = [("schema.shared1", "5"), ("schema.t7", "7"), ("read_repair", "async")];
        assert_eq!(published(options(&rows, false)), Ok((Items::Numbers(vec![7]), "n3".to_owned())));
        assert_eq!(read("shared1", options(&rows, false)).unwrap().value, Some(5));
        assert_eq!(read("shared2", options(&rows, false)).unwrap().value, None);
    }

    #[test]
    fn corrupt_bytes_are_read_as_a_number_that_no_client_published() {
        for (text, number) in [("7", 7), ("7#", FOREIGN_NUMBER)] {
            for response in [deliveries(&[text], 0), options(&[("schema.t7", text)], false)] {
                let event = read(NEWS, response).unwrap();
                assert_eq!(event.items, Some(Items::Numbers(vec![number])));
                assert_eq!(event.error.is_some(), number == FOREIGN_NUMBER);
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
            assert!(read(NEWS, response).is_err_and(|error| error.contains(expected)), "{expected}");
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
