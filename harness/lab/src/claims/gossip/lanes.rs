//! Tests claim 1: metadata takes priority over data, even during bulk repair. The experiment
//! compares the latency of broadcasts (metadata) and writes (data) to a node that is being
//! repaired. `FEW` is the size limit of a small cluster.

use hearsay_core::ClusterConfig;
use hearsay_sim::lanes::{BANDWIDTH, FEW, Latencies, dissemination, latencies};

use super::broadcasts::real_nodes;
use super::lanes_real;
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim =
    Claim { number: 1, sentence: "Cluster metadata must spread faster and more reliably than data records.", run };

/// The allowed delay of a broadcast: the time to transmit one repair message. A simulated link
/// sends each message in one piece, whereas QUIC would switch to the urgent stream at the next
/// packet.
const DELAYED_MAX_MS: f64 = FRAME_BYTES_MAX as f64 * 1e3 / BANDWIDTH as f64;
/// The size of the largest repair message: a batch of versions and its frame.
const FRAME_BYTES_MAX: u64 = 260 * 1024;

/// Measures real processes on loopback, configured by this claim's campaign.
fn real(nodes: u16) -> Result<Section, String> {
    let campaign = hearsay_plan::campaign::load("claims/01-lanes").map_err(|error| error.to_string())?;
    // Large clusters use partial views and the default heartbeat settings.
    let ClusterConfig { heartbeat_interval_ms, heartbeat_timeout_ms, .. } = ClusterConfig::default();
    let dissemination = Some(dissemination(nodes));
    let settings = ClusterConfig { heartbeat_interval_ms, heartbeat_timeout_ms, dissemination, ..campaign.cluster };

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| format!("could not start the async runtime: {error}"))?;
    let during_repair = runtime.block_on(lanes_real::measure(nodes, settings)).map_err(|error| format!("{error:#}"))?;

    let row = |name: &str, list: &[f64]| {
        let at = |share| format!("{:.1} ms", Latencies::at(list, share));
        vec![name.to_owned(), at(0.5), at(0.99), at(1.0)]
    };
    let rows = vec![
        row("metadata during repair", &during_repair.metadata_ms),
        row("data during repair", &during_repair.data_ms),
    ];

    // Compare medians. With few samples on busy CPUs, the tail is noise.
    let mut figures =
        compare_latencies(nodes, 0.5, &during_repair.metadata_ms, &during_repair.data_ms, during_repair.half_back_ms);
    figures.push(Figure::new(
        1,
        "keys still to repair after the last delivery",
        during_repair.lacking.to_string(),
        "more than 0, so the repair ran throughout",
        Some(during_repair.lacking > 0),
    ));

    let columns = ["traffic", "p50", "p99", "maximum"].map(str::to_owned).into();
    let title = format!(
        "Claim 1, {nodes} real nodes on loopback: latency of 60 broadcasts and 60 writes of 100 bytes to a node that is \
         receiving 40 MB through anti-entropy"
    );
    Ok(Section { title, measured: Measured { columns, rows }, figures })
}

/// Compares the latencies of metadata and data at the quantile `share`. `half_back_ms` is the time
/// until half of the missed data was repaired.
fn compare_latencies(nodes: u16, share: f64, metadata_ms: &[f64], data_ms: &[f64], half_back_ms: f64) -> Vec<Figure> {
    let metadata = Latencies::at(metadata_ms, share);
    let data = Latencies::at(data_ms, share);
    let new = Figure::new(
        1,
        &format!("p{:.0} latency, metadata vs. data", share * 100.0),
        format!("{metadata:.1} vs. {data:.1} ms"),
        if nodes > FEW { "none: data is sent directly, metadata is relayed" } else { "metadata is not slower" },
        (nodes <= FEW).then_some(metadata <= data),
    );
    let missed = Figure::new(
        1,
        "that metadata latency vs. the time to repair half of the missed data",
        format!("{metadata:.1} vs. {half_back_ms:.0} ms"),
        "metadata arrives first",
        Some(metadata < half_back_ms),
    );
    vec![new, missed]
}

/// Measures three nodes, whose direct links the repair saturates, and a large cluster.
fn run(options: &Options) -> Result<Vec<Section>, String> {
    if options.real { [3, real_nodes(options)].map(real) } else { [3, options.nodes].map(simulated) }
        .into_iter()
        .collect()
}

/// Measures a simulated cluster of `nodes` nodes.
fn simulated(nodes: u16) -> Result<Section, String> {
    let during_repair = latencies(nodes, true, 1).map_err(|error| error.to_string())?;
    // The baseline without repair is measured only in a small cluster.
    let idle = if nodes > FEW { None } else { Some(latencies(nodes, false, 1).map_err(|error| error.to_string())?) };

    let row = |name: &str, list: &[f64]| {
        let at = |share| format!("{:.2} ms", Latencies::at(list, share));
        vec![name.to_owned(), at(0.5), at(0.99), at(1.0)]
    };
    let mut rows = vec![
        row("metadata during repair", &during_repair.metadata_ms),
        row("data during repair", &during_repair.data_ms),
    ];

    let mut figures =
        compare_latencies(nodes, 0.99, &during_repair.metadata_ms, &during_repair.data_ms, during_repair.half_back_ms);
    if let Some(idle) = idle {
        rows.extend([row("metadata without repair", &idle.metadata_ms), row("data without repair", &idle.data_ms)]);
        let delayed = Latencies::at(&during_repair.metadata_ms, 0.99) - Latencies::at(&idle.metadata_ms, 0.99);
        figures.push(Figure::new(
            1,
            "increase in p99 metadata latency during repair",
            format!("{delayed:.1} ms"),
            &format!("at most {DELAYED_MAX_MS:.0} ms, the time to transmit one repair message"),
            Some(delayed <= DELAYED_MAX_MS),
        ));
    }

    figures.push(Figure::new(
        1,
        "keys still to repair at the end; fraction of two links used by repair",
        format!("{}; {:.2}", during_repair.lacking, during_repair.filled),
        "more than 0, so the repair ran throughout",
        Some(during_repair.lacking > 0),
    ));

    let columns = ["traffic", "p50", "p99", "maximum"].map(str::to_owned).into();
    let title = format!(
        "Claim 1, {nodes} simulated nodes, 1 MB/s in each direction: latency of 100 broadcasts and 100 writes of 100 \
         bytes to a node that is receiving 6 MB through anti-entropy"
    );
    Ok(Section { title, measured: Measured { columns, rows }, figures })
}
