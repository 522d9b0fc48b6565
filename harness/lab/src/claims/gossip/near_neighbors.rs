//! Tests the claim of X-BOT (Leitao et al., 2009): an overlay that prefers near neighbors is cheaper
//! and faster, and its random neighbors keep it connected. The control has no random neighbors, which
//! a node's configuration does not allow.

use crate::gossip_sim::zones::{ZoneOutcome, three_zones};

use crate::claims::{Claim, Figure, Measured, Options, Section};

const NUMBER: u8 = 20;

pub(crate) const CLAIM: Claim = Claim {
    number: NUMBER,
    sentence: "An overlay that prefers near neighbors and keeps some random ones sends fewer messages between \
               zones, delivers sooner, and survives the loss of a zone.",
    run,
};

/// The runs with one number of near neighbors.
struct Variant {
    name: &'static str,
    runs: Vec<ZoneOutcome>,
}

impl Variant {
    fn mean(&self, metric: fn(&ZoneOutcome) -> f64) -> f64 {
        self.runs.iter().map(metric).sum::<f64>() / self.runs.len() as f64
    }

    fn missed(&self) -> usize {
        self.runs.iter().map(|run| run.missed + run.missed_after_loss).sum()
    }

    /// Returns the number of runs in which the surviving zones end up disconnected.
    fn splits(&self) -> usize {
        self.runs.iter().filter(|run| run.after_loss.components.len() > 1).count()
    }

    fn describe_survival(&self) -> String {
        format!("split in {} of {} runs, {} deliveries missed", self.splits(), self.runs.len(), self.missed())
    }

    fn row(&self) -> Vec<String> {
        let is_complete = self.runs.iter().all(|run| run.missed == 0);
        vec![
            self.name.to_owned(),
            format!("{:.0}%", 100.0 * self.mean(|run| run.crossing_links)),
            format!("{:.0}", self.mean(|run| run.crossing_messages)),
            format!("{:.0}", self.mean(|run| run.crossing_payloads)),
            if is_complete { format!("{:.0} ms", self.mean(|run| run.duration_ms)) } else { "incomplete".to_owned() },
            format!("{:.0}", self.mean(|run| run.trades as f64)),
            format!("{:.0}", self.mean(|run| run.surviving_links as f64)),
        ]
    }
}

fn run(_: &Options) -> Result<Vec<Section>, String> {
    Ok(vec![measure(90, 3)])
}

fn measure(nodes: u16, seeds: u64) -> Section {
    let variants = [("0 of 5", 0), ("3 of 5", 3), ("4 of 5", 4), ("5 of 5 (control)", 5)]
        .map(|(name, count)| Variant { name, runs: (1..=seeds).map(|seed| three_zones(nodes, seed, count)).collect() });
    let [random, _, near, control] = &variants;

    let reduction = |what, metric| {
        let ratio = near.mean(metric) / random.mean(metric);
        Figure::new(
            NUMBER,
            what,
            format!("{:.0}% of a random overlay", 100.0 * ratio),
            "at most 80%",
            Some(ratio <= 0.8),
        )
    };
    let survives = near.splits() == 0 && near.missed() == 0;
    let figures = vec![
        reduction("4 of 5: messages between zones", |run| run.crossing_messages),
        reduction("4 of 5: time to the last delivery", |run| run.duration_ms),
        Figure::new(NUMBER, "4 of 5: a zone fails", near.describe_survival(), "no split, none missed", Some(survives)),
        Figure::new(
            NUMBER,
            "control: a zone fails",
            control.describe_survival(),
            "some missed",
            Some(control.missed() > 0),
        ),
    ];

    let title = format!(
        "Claim {NUMBER}, HyParView and Plumtree: {nodes} simulated nodes in three zones, 30 to 50 ms apart, {seeds} seeds\n\
         Links, messages and payloads count only if they cross zones. Traffic is per broadcast, at one\n\
         broadcast per second, and includes the measurement of round-trip times."
    );
    let columns = ["near neighbors", "links", "messages", "payloads", "last delivery", "trades", "links that survive"];
    let measured =
        Measured { columns: columns.map(str::to_owned).into(), rows: variants.iter().map(Variant::row).collect() };
    Section { title, measured, figures }
}

#[cfg(test)]
mod tests {
    #[test]
    fn near_neighbors_are_cheaper_and_survive_the_loss_of_a_zone() {
        let section = super::measure(60, 1);
        assert!(section.agrees(), "{section}");
    }
}
