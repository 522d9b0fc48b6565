//! Encodes sets and counters as values, and keeps a client's state between a read and the write
//! that follows it.
//!
//! | Data | Stored form | Merge of siblings | An update writes |
//! |---|---|---|---|
//! | set | `4,17,311` | union | the elements read and the new element |
//! | counter, `dcc` | `c2=9,c5=12` (per client) | maximum per client | the totals read and its own |
//! | counter, `lww` | `21` | none | the sum read plus the amount |
//!
//! Under `dcc`, a blind add writes only the element or the client's own total, as a sibling. Under
//! `lww`, a write loses all data that it does not repeat, which such a run demonstrates.
//!
//! `dcc` (dotted causal containers) is the conflict mode that keeps concurrent values. `lww` is the
//! conflict mode in which the last write wins. *Siblings* are the concurrent values of one key.
//!
//! Invariants:
//! - A client's own total includes all of its adds except those that definitely failed.
//! - At most one write uses each read.
//! - Values contain no newlines, because the siblings of a key are listed one per line.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::{ClientRequest, Key, Level, Value};
use hearsay_workloads::DataKind;

use super::values::{FOREIGN_NUMBER, describe_corrupt_value};

/// The decoded content of a set or counter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Content {
    /// The elements of a set.
    Elements(BTreeSet<u64>),
    /// The total that each client has added to a counter, by client slot.
    Parts(BTreeMap<u64, u64>),
    /// A counter that is stored as a single number.
    Sum(u64),
}

impl Content {
    /// Decodes and merges the siblings of a key. Also returns an error message if one is corrupt.
    pub(super) fn decode(kind: DataKind, causal: bool, values: &[Value]) -> (Content, Option<String>) {
        let decoded = values.iter().try_fold(Content::empty(kind, causal), |content, value| {
            let text = std::str::from_utf8(&value.0).ok();
            text.and_then(|text| content.merge(text)).ok_or_else(|| describe_corrupt_value(value))
        });
        match decoded {
            Ok(content) => (content, None),
            Err(corrupt) if kind == DataKind::Set => (Content::Elements([FOREIGN_NUMBER].into()), Some(corrupt)),
            Err(corrupt) => (Content::Sum(FOREIGN_NUMBER), Some(corrupt)),
        }
    }

    fn empty(kind: DataKind, causal: bool) -> Content {
        match kind {
            DataKind::Set => Content::Elements(BTreeSet::new()),
            DataKind::Counter if causal => Content::Parts(BTreeMap::new()),
            DataKind::Counter => Content::Sum(0),
            _ => unreachable!("{kind:?} is not a collection"),
        }
    }

    /// Merges a sibling into the content. Returns `None` if `text` is malformed.
    fn merge(mut self, text: &str) -> Option<Content> {
        match &mut self {
            Content::Elements(elements) => {
                for element in text.split(',') {
                    elements.insert(parse_number(element)?);
                }
            }
            Content::Parts(parts) => {
                for part in text.split(',') {
                    let (slot, sum) = part.strip_prefix('c')?.split_once('=')?;
                    let slot_total = parts.entry(parse_number(slot)?).or_default();
                    *slot_total = parse_number(sum)?.max(*slot_total);
                }
            }
            Content::Sum(sum) => *sum = parse_number(text)?,
        }
        Some(self)
    }

    fn encode(&self) -> Value {
        let items: Vec<String> = match self {
            Content::Elements(elements) => elements.iter().map(u64::to_string).collect(),
            Content::Parts(parts) => parts.iter().map(|(slot, sum)| format!("c{slot}={sum}")).collect(),
            Content::Sum(sum) => vec![sum.to_string()],
        };
        Value(items.join(",").into_bytes())
    }

    /// The value of a counter.
    pub(super) fn sum(&self) -> u64 {
        match self {
            Content::Elements(elements) => elements.len() as u64,
            Content::Parts(parts) => parts.values().sum(),
            Content::Sum(sum) => *sum,
        }
    }

    /// The elements of a set.
    pub(super) fn elements(&self) -> Vec<u64> {
        match self {
            Content::Elements(elements) => elements.iter().copied().collect(),
            Content::Parts(_) | Content::Sum(_) => Vec::new(),
        }
    }
}

/// The result of a read.
#[derive(Clone, Debug)]
struct LastRead {
    content: Content,
    /// The causal context, which exists only under `dcc`.
    context: Option<Vec<u8>>,
}

/// One client's state for all sets or counters.
#[derive(Debug, Default)]
pub(super) struct Collections {
    kind: DataKind,
    causal: bool,
    slot: u64,
    /// The last read of each key, until a write uses it.
    seen: BTreeMap<String, LastRead>,
    /// The client's total for each counter, excluding adds that definitely failed.
    own_total: BTreeMap<String, u64>,
}

impl Collections {
    pub(super) fn new(kind: DataKind, causal: bool, slot: u64) -> Collections {
        Collections { kind, causal, slot, ..Collections::default() }
    }

    /// Records the result of a read for the next write.
    pub(super) fn record_read(&mut self, key: &str, content: Content, context: Option<Vec<u8>>) {
        self.seen.insert(key.to_owned(), LastRead { content, context });
    }

    /// Returns the request that adds `value` to `key`. An update also replaces the last value read.
    pub(super) fn add(&mut self, key: &str, value: u64, is_update: bool, level: Level) -> ClientRequest {
        let blind = || LastRead { content: Content::empty(self.kind, self.causal), context: None };
        let LastRead { mut content, context } =
            is_update.then(|| self.seen.remove(key)).flatten().unwrap_or_else(blind);
        match &mut content {
            Content::Elements(elements) => drop(elements.insert(value)),
            Content::Parts(parts) => {
                let own_total = self.own_total.entry(key.to_owned()).or_default();
                *own_total += value;
                parts.insert(self.slot, *own_total);
            }
            Content::Sum(sum) => *sum = sum.saturating_add(value),
        }
        replacement(key, Some(content.encode()), context, level)
    }

    /// Removes an add that definitely failed from the client's total.
    pub(super) fn failed(&mut self, key: &str, value: u64) {
        if let Some(own_total) = self.own_total.get_mut(key) {
            *own_total = own_total.saturating_sub(value);
        }
    }

    /// Returns the request that deletes the elements last read, together with those elements, unless none were read.
    pub(super) fn remove(&mut self, key: &str, level: Level) -> Option<(ClientRequest, Vec<u64>)> {
        let LastRead { content, context } = self.seen.remove(key)?;
        Some((replacement(key, None, context, level), content.elements())).filter(|(_, elements)| !elements.is_empty())
    }
}

/// Returns the request that writes or deletes a key, and replaces the values that `context` covers.
fn replacement(key: &str, value: Option<Value>, context: Option<Vec<u8>>, level: Level) -> ClientRequest {
    let key = Key(key.as_bytes().to_vec());
    match (context, value) {
        (Some(context), value) => ClientRequest::Write { key, value, options: level.into(), context },
        (None, Some(value)) => ClientRequest::Put { key, value, level },
        (None, None) => ClientRequest::Delete { key, level },
    }
}

/// Parses a number in canonical form, without a sign or leading zeros.
fn parse_number(text: &str) -> Option<u64> {
    text.parse::<u64>().ok().filter(|number| number.to_string() == text)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SET: (DataKind, bool) = (DataKind::Set, true);
    const COUNTER: (DataKind, bool) = (DataKind::Counter, true);

    fn decode(format: (DataKind, bool), texts: &[&str]) -> (Content, Option<String>) {
        let (kind, causal) = format;
        let values: Vec<Value> = texts.iter().map(|text| Value(text.as_bytes().to_vec())).collect();
        Content::decode(kind, causal, &values)
    }

    fn written(request: &ClientRequest) -> (String, Option<Vec<u8>>) {
        let (value, context) = match request {
            ClientRequest::Put { value, .. } => (value, None),
            ClientRequest::Write { value: Some(value), context, .. } => (value, Some(context.clone())),
            other => panic!("{other:?} writes no value"),
        };
        (String::from_utf8(value.0.clone()).unwrap(), context)
    }

    #[test]
    fn siblings_are_merged() {
        assert_eq!(decode(SET, &["3,5", "4", "5"]).0.elements(), [3, 4, 5]);
        assert_eq!(decode(COUNTER, &["c1=3,c2=9", "c1=5"]).0.sum(), 14);
        assert_eq!(decode((DataKind::Counter, false), &["21"]).0.sum(), 21);
        assert_eq!(decode(SET, &[]).0.elements(), [0; 0]);
        for (kind, texts) in [(SET, &["3,,5"][..]), (SET, &["3", ""]), (COUNTER, &["c1=3,c2"]), (COUNTER, &["1=3"])] {
            let (content, error) = decode(kind, texts);
            assert!(error.is_some_and(|error| error.contains("no client wrote")), "{texts:?}");
            assert!(content.sum() == FOREIGN_NUMBER || content.elements() == [FOREIGN_NUMBER]);
        }
    }

    #[test]
    fn only_the_first_update_after_a_read_replaces_it() {
        let mut client = Collections::new(DataKind::Set, true, 2);
        client.record_read("k", decode(SET, &["3", "4"]).0, Some(vec![7]));
        let add = |client: &mut Collections, value, update| written(&client.add("k", value, update, Level::Quorum));
        assert_eq!(add(&mut client, 5, false), ("5".to_owned(), None));
        assert_eq!(add(&mut client, 6, true), ("3,4,6".to_owned(), Some(vec![7])));
        assert_eq!(add(&mut client, 8, true), ("8".to_owned(), None));
    }

    #[test]
    fn a_clients_total_excludes_failed_adds() {
        let mut client = Collections::new(DataKind::Counter, true, 2);
        let add = |client: &mut Collections, value, update| written(&client.add("k", value, update, Level::Quorum)).0;
        assert_eq!(add(&mut client, 5, false), "c2=5");
        assert_eq!(add(&mut client, 1, false), "c2=6");
        client.failed("k", 1);
        client.record_read("k", decode(COUNTER, &["c1=9,c2=4"]).0, Some(vec![7]));
        assert_eq!(add(&mut client, 2, true), "c1=9,c2=7");
    }

    #[test]
    fn remove_deletes_only_elements_that_were_read() {
        let mut client = Collections::default();
        assert_eq!(client.remove("k", Level::Quorum), None);
        client.record_read("k", decode(SET, &[]).0, Some(vec![7]));
        assert_eq!(client.remove("k", Level::Quorum), None);
        client.record_read("k", decode(SET, &["3", "4"]).0, Some(vec![7]));
        let (request, elements) = client.remove("k", Level::Quorum).unwrap();
        assert_eq!(elements, [3, 4]);
        assert!(matches!(request, ClientRequest::Write { value: None, context, .. } if context == [7]));
    }
}
