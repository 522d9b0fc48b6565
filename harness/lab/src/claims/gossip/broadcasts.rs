//! What the claims on broadcasts share: rows of a broadcast's figures, simulated or of real processes.

use std::sync::OnceLock;

use hearsay_overlay::ways::{Spreading, WAYS, Way};

use crate::bench::{Gossiped, Scope, gossiped};
use crate::claims::{Measured, Options};

/// Real nodes.
const REAL_NODES: u16 = 100;

/// The way of that name.
pub(super) fn way(name: &str) -> Way {
    *WAYS.iter().find(|way| way.name == name).expect("claims use only known protocols")
}

/// Nodes of a real cluster.
pub(super) fn real_nodes(options: &Options) -> u16 {
    if options.nodes > 200 { REAL_NODES } else { options.nodes }
}

/// A table of simulated broadcasts, a row each, by the circumstances.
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

/// Broadcasts of real clusters, one in each way; measured once for all claims of one command.
pub(super) fn real_ways(options: &Options) -> Result<&'static [(&'static str, Gossiped)], String> {
    static MEASURED: OnceLock<Result<Vec<(&'static str, Gossiped)>, String>> = OnceLock::new();
    let nodes = real_nodes(options);
    let measure = || WAYS.iter().map(|way| Ok((way.name, gossiped(nodes, way.name, Scope::Broadcasts)?))).collect();
    MEASURED.get_or_init(measure).as_deref().map_err(Clone::clone)
}

/// What was measured in one of them.
pub(super) fn real_way(options: &Options, name: &str) -> Result<&'static Gossiped, String> {
    Ok(real_ways(options)?
        .iter()
        .find(|(way, _)| *way == name)
        .map(|(_, real)| real)
        .expect("every protocol is measured"))
}

/// A table of them.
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
    Ok(Measured { columns: columns.map(str::to_owned).into(), rows: real_ways(options)?.iter().map(row).collect() })
}
