//! Measurements and tables that are shared by the experiments that test claims about broadcasts. A
//! `Way` is a broadcast protocol. `Spreading` is the result of a simulated broadcast, and
//! `Gossiped` is the result on real nodes. In both, `half_ms` is the median latency.

use std::sync::OnceLock;

use crate::gossip_sim::ways::{Spreading, WAYS, Way};

use crate::bench::{Gossiped, Scope, gossiped};
use crate::claims::{Measured, Options};

/// The size of a real cluster if the requested size exceeds 200 nodes.
const REAL_NODES: u16 = 100;

/// Returns the broadcast protocol with this name.
pub(super) fn way(name: &str) -> Way {
    *WAYS.iter().find(|way| way.name == name).expect("claims use only known protocols")
}

/// Returns the number of nodes for a real cluster.
pub(super) fn real_nodes(options: &Options) -> u16 {
    if options.nodes > 200 { REAL_NODES } else { options.nodes }
}

/// Builds a table of simulated broadcasts, with one row per scenario.
pub(super) fn table(rows: &[(String, Spreading)]) -> Measured {
    let columns = ["scenario", "sent by origin", "sent in total", "missed", "p50", "p99", "last delivery", "last send"];
    let row = |(name, spreading): &(String, Spreading)| {
        let Spreading { nodes, origin_sent, sent, missed, half_ms, p99_ms, last_ms, quiet_ms, .. } = spreading;
        let mut row = vec![name.clone(), origin_sent.to_string(), sent.to_string(), format!("{missed} of {nodes}")];
        row.extend([half_ms, p99_ms, last_ms, quiet_ms].map(|ms| format!("{ms:.0} ms")));
        row
    };
    Measured { columns: columns.map(str::to_owned).into(), rows: rows.iter().map(row).collect() }
}

/// Measures every protocol on real nodes. The result is cached for all claims of one command.
pub(super) fn real_measurements(options: &Options) -> Result<&'static [(&'static str, Gossiped)], String> {
    static MEASURED: OnceLock<Result<Vec<(&'static str, Gossiped)>, String>> = OnceLock::new();
    let nodes = real_nodes(options);
    let measure = || WAYS.iter().map(|way| Ok((way.name, gossiped(nodes, way.name, Scope::Broadcasts)?))).collect();
    MEASURED.get_or_init(measure).as_deref().map_err(Clone::clone)
}

/// Returns the real measurement of one protocol.
pub(super) fn real_measurement(options: &Options, name: &str) -> Result<&'static Gossiped, String> {
    Ok(real_measurements(options)?
        .iter()
        .find(|(way, _)| *way == name)
        .map(|(_, real)| real)
        .expect("every protocol is measured"))
}

/// Builds a table of the real measurements of all protocols.
pub(super) fn real_table(options: &Options) -> Result<Measured, String> {
    let columns = ["protocol", "sent by origin", "sent in total", "missed", "p50", "p99", "last delivery"];
    let row = |(name, real): &(&str, Gossiped)| {
        let mut row = vec![
            (*name).to_owned(),
            format!("{:.1}", real.origin_sent),
            format!("{:.1}", real.sent),
            format!("{} of {}", real.missed, real.deliveries),
        ];
        row.extend([real.half_ms, real.p99_ms, real.last_ms].map(|ms| format!("{ms:.0} ms")));
        row
    };
    Ok(Measured {
        columns: columns.map(str::to_owned).into(),
        rows: real_measurements(options)?.iter().map(row).collect(),
    })
}
