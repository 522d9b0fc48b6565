//! The parts that the faults on TCP connections share.
//!
//! A *caller* opens a connection to a *server*. A *reply* is the first data that the server sends after it has
//! received data. Only a share of the replies is affected, because a caller that never gets a reply never passes
//! its TLS handshake or the first step of a transaction.

use rand::Rng;

use crate::kind::{AT_LEAST, FaultContext, LENGTH, Pairs, QUIET, SIZES, TARGETS, WEIGHT, draw_nodes, read_sizes_or};
use crate::nodes::parse_number;
use crate::reading::{Fields, KeySpec, Reader, Shape};
use crate::trigger::WHEN;
use crate::{Endpoint, Evidence, HarnessResult, Pair, Size, key};

const SHARE: Shape = Shape::Pattern { label: "percentage, 1% to 100%", regex: "^([1-9][0-9]?|100)%$", example: "50%" };

pub(crate) const SERVERS: KeySpec = key!("target", TARGETS, unset "the nodes that serve clients, or the nodes outside `from`",
        "The servers, which accept the connections, such as `app`, `leader` or `[n1, n2]`.");
pub(crate) const CALLERS: KeySpec = key!("from", Shape::OneOrMore(&Shape::Text("`clients`, `all`, node or role")), default "clients",
        "The callers, which open the connections: either `clients`, or some nodes and roles.");
pub(crate) const NODES: KeySpec = key!("nodes", SIZES, default "all",
    "How many of the servers the fault affects: `one`, `minority`, `majority`, `all`, a number, or a list of these.");
const REPLIES: KeySpec = key!("replies", SHARE, default "25%",
    "The percentage of replies that the fault affects. The others let callers reach the later steps of their work.");
pub(crate) const FOR: KeySpec =
    key!("for", LENGTH, default "2s", "How long the fault stays active, such as `3s` or `[2s, 4s]`.");

pub(crate) const PARAMETERS: &[KeySpec] = &[SERVERS, CALLERS, NODES, REPLIES, WHEN, FOR, QUIET, AT_LEAST, WEIGHT];

pub(crate) const OF_PAIRS: Option<Pairs<'static>> =
    Some(Pairs { does: "disrupt", alone: "one fault would hide the replies from the other", pairs: &[] });

/// The effect of a fault on TCP connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Disruption {
    /// Whether connections are reset, instead of falling silent.
    pub resets: bool,
    /// The percentage of replies that are affected.
    pub percent: u8,
    /// Whether the first reply is always affected, because a trigger chose the moment.
    pub affects_first: bool,
    /// Whether the established connections lose all further packets.
    pub drops: bool,
}

/// Parses the variants, each of which is a number of servers and a percentage of replies.
pub(crate) fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<(Size, u8)>> {
    let sizes = read_sizes_or(Size::All, fields, nodes, reader);

    let parse = |word: &str| parse_number(word.strip_suffix('%')?).filter(|percent| problems(*percent).is_empty());
    let replies = fields.value("replies", reader)?;
    let percent = reader.word(&replies, "replies", "a whole percentage from 1% to 100%", parse)?;
    Some(sizes?.into_iter().map(|size| (size, percent)).collect())
}

/// Chooses random servers, and pairs each with the clients.
pub(crate) fn draw(size: Size, nodes: u16, random: &mut impl Rng) -> Vec<Pair> {
    draw_nodes(size, nodes, random).into_iter().map(|server| (Endpoint::Node(server), Endpoint::Clients)).collect()
}

pub(crate) fn problems(percent: u8) -> Vec<String> {
    Vec::from_iter((!(1..=100).contains(&percent)).then(|| format!("has percent {percent}; use 1 to 100")))
}

pub(crate) async fn inject(
    pairs: &[Pair],
    resets: bool,
    percent: u8,
    context: &FaultContext<'_>,
    evidence: &mut Evidence,
) -> HarnessResult<()> {
    let disruption = Disruption { resets, percent, affects_first: context.primitives.is_armed(), drops: false };
    evidence.left_out =
        context.primitives.disrupt_connections(evidence, pairs, disruption).await?.err().map(|error| error.0);
    Ok(())
}

/// Defines the items of `Kind` that the faults on replies share, for a struct with the fields `pairs` and `percent`.
macro_rules! connection_fault {
    (code: $code:literal, resets: $resets:literal) => {
        const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
        const PARAMETERS: &'static [KeySpec] = PARAMETERS;
        const ACTS_DURING_INJECTION: bool = true;
        const DISRUPTS_CONNECTIONS: bool = true;
        const OF_PAIRS: Option<Pairs<'static>> = connections::OF_PAIRS;
        /// The number of servers and the percentage of replies.
        type Variant = (Size, u8);
        type State = ();

        fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<(Size, u8)>> {
            connections::read(fields, nodes, reader)
        }

        fn code(&(size, _): &(Size, u8)) -> u64 {
            $code + size_code(size)
        }

        fn draw(&(size, percent): &(Size, u8), nodes: u16, random: &mut impl Rng) -> Self {
            Self { pairs: connections::draw(size, nodes, random), percent }
        }

        fn problems(&self, _duration_ms: u64) -> Vec<String> {
            connections::problems(self.percent)
        }

        fn require(&self, _nodes: &[NodeId], required: &mut Requirements) {
            required.connect(&self.pairs);
        }

        async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
            connections::inject(&self.pairs, $resets, self.percent, context, evidence).await
        }

        async fn heal(&self, (): (), context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
            context.primitives.restore_connections(evidence).await
        }
    };
}

pub(crate) use connection_fault;
