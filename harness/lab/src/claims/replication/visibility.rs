//! Claim 21: compares the node's t-visibility with the WARS model of Bailis et al., *Probabilistically
//! Bounded Staleness for Practical Partial Quorums*, 2012.
//!
//! WARS samples four delays for each replica: the write (W), its acknowledgment (A), the read (R) and
//! its response (S). A write commits with the w-th smallest W + A. A read that starts t later is fresh
//! if commit + t + R >= W at one of the r replicas that it uses.
//!
//! Here, every coordinator is a replica without delays. In the paper, a read uses the r replicas with
//! the smallest R + S. The node asks only itself and r - 1 random replicas, so the table has a
//! prediction for each rule, and the measurement must match the second.

use std::ops::Range;

use hearsay_checkers::Staleness;
use hearsay_core::NodeId;
use hearsay_plan::{Plan, PlannedOperation, campaign, make_plan};
use hearsay_sim::{Settings, simulate};
use hearsay_workloads::Action;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use crate::claims::{Claim, Figure, Measured, Options, Section};
use crate::cores::on_all_cores;

pub(crate) const CLAIM: Claim = Claim {
    number: 21,
    sentence: "The WARS model predicts from message delays how likely a read of a partial quorum is to be fresh.",
    run,
};

const REPLICAS: usize = 3;
/// The delay between two nodes is uniformly distributed up to this value.
const DELAY_MS_MAX: u64 = 20;
/// A trial is one write and one read. Trials do not overlap, because the model has a single write.
const TRIAL_MS: u64 = 7 * DELAY_MS_MAX;
const TRIALS_PER_RUN: u64 = 1_000;
const MODEL_TRIALS: u64 = 200_000;
const INTERVALS_MS: [Range<u64>; 4] = [0..5, 5..10, 10..20, 20..50];
/// The largest deviation that agrees with the model, in standard errors.
const DEVIATION_MAX: f64 = 4.0;

/// The numbers of replicas that a read and a write wait for.
#[derive(Clone, Copy)]
struct Quorums {
    read: usize,
    write: usize,
}

/// The replicas that a read uses.
#[derive(Clone, Copy)]
enum Choice {
    Fastest,
    Random,
}

fn run(options: &Options) -> Result<Vec<Section>, String> {
    let mut rows = Vec::new();
    let mut figures = Vec::new();
    for (read, write) in [(1, 1), (2, 1), (1, 2), (2, 2)] {
        let quorums = Quorums { read, write };
        let name = format!("R={read} W={write}");
        let measured = measure(options, quorums)?;
        let [fastest, random] = [Choice::Fastest, Choice::Random].map(|choice| predict(quorums, choice));

        for (at, interval) in INTERVALS_MS.iter().enumerate() {
            let labels = [name.clone(), format!("{}-{}", interval.start, interval.end), measured[at].reads.to_string()];
            let shares = [measured, random, fastest].map(|curve| format!("{:.1}%", curve[at].share() * 100.0));
            rows.push([labels, shares].concat());
        }

        let deviation = deviation(&measured, &random);
        figures.push(Figure::new(
            CLAIM.number,
            &format!("largest deviation from WARS, {name}"),
            format!("{deviation:.1} standard errors"),
            &format!("at most {DEVIATION_MAX}"),
            Some(deviation <= DEVIATION_MAX),
        ));
    }

    // Only the simulator has exactly known delays.
    let runs = Options { real: false, ..options.clone() }.describe_runs();
    let title = format!("Claim {}: {REPLICAS} replicas, delays of 0 to {DELAY_MS_MAX} ms, {runs}", CLAIM.number);
    let columns = ["quorums", "t (ms)", "reads", "fresh", "WARS, random replicas", "WARS, fastest replicas"];
    Ok(vec![Section { title, measured: Measured { columns: columns.map(str::to_owned).into(), rows }, figures }])
}

/// The reads of one interval.
#[derive(Clone, Copy, Default)]
struct Point {
    fresh: u64,
    reads: u64,
}

impl Point {
    fn share(self) -> f64 {
        self.fresh as f64 / self.reads as f64
    }
}

type Curve = [Point; INTERVALS_MS.len()];

/// Returns the largest difference between the curves, in standard errors of the measurement.
fn deviation(measured: &Curve, predicted: &Curve) -> f64 {
    let of_point = |(measured, predicted): (&Point, &Point)| {
        let reads = measured.reads as f64;
        let share = predicted.share();
        let difference = (measured.fresh as f64 - reads * share).abs();
        if measured.reads == 0 || (predicted.fresh == predicted.reads && measured.fresh < measured.reads) {
            return f64::INFINITY;
        }
        // The normal approximation overrates a single rare event.
        difference / (reads * share * (1.0 - share)).sqrt().max(1.0)
    };
    measured.iter().zip(predicted).map(of_point).fold(0.0, f64::max)
}

/// Samples the coordinators of a trial's write and read, and the milliseconds between their starts.
fn sample_trial(random: &mut ChaCha8Rng) -> ([usize; 2], u64) {
    ([(); 2].map(|()| random.next_u32() as usize % REPLICAS), 1 + random.next_u64() % (2 * DELAY_MS_MAX))
}

/// Evaluates the model with the Monte Carlo method.
fn predict(quorums: Quorums, choice: Choice) -> Curve {
    let mut random = ChaCha8Rng::seed_from_u64(0);
    let mut curve = Curve::default();
    for _ in 0..MODEL_TRIALS {
        let ([writer, reader], offset_ms) = sample_trial(&mut random);
        let [w, a, r, s] = [writer, writer, reader, reader].map(|coordinator| -> [u64; REPLICAS] {
            std::array::from_fn(|at| if at == coordinator { 0 } else { random.next_u64() % (DELAY_MS_MAX * 1_000) })
        });

        let mut acknowledgments: [u64; REPLICAS] = std::array::from_fn(|at| w[at] + a[at]);
        acknowledgments.sort_unstable();
        // Even a local acknowledgment takes a moment.
        let commit_us = acknowledgments[quorums.write - 1] + 1;
        let start_us = offset_ms * 1_000;
        let Some(t_us) = start_us.checked_sub(commit_us) else { continue };

        // S alone is independent of the other delays, so it orders the remote replicas at random.
        let mut replicas: [usize; REPLICAS] = std::array::from_fn(|at| at);
        replicas.sort_by_key(|at| match choice {
            Choice::Fastest => r[*at] + s[*at],
            Choice::Random => s[*at],
        });

        let point = &mut curve[INTERVALS_MS.partition_point(|interval| interval.end * 1_000 <= t_us)];
        point.reads += 1;
        point.fresh += u64::from(replicas[..quorums.read].iter().any(|at| start_us + r[*at] >= w[*at]));
    }
    curve
}

/// Simulates the node, and takes the curve from the reports of the runs.
fn measure(options: &Options, quorums: Quorums) -> Result<Curve, String> {
    let mut settings = Settings::default();
    settings.link.latency_ns = 1_000;
    settings.link.jitter_ns = 0;
    settings.link.loss_per_million = 0;
    settings.disk.sync_ns = 1_000;
    settings.disk.jitter_ns = 1;
    settings.disk.hiccups_per_thousand = 0;

    let seeds: Vec<u64> = (options.seed..options.seed.saturating_add(options.seeds)).collect();
    let runs = on_all_cores(&seeds, |seed| {
        let mut plan = plan_trials(quorums, *seed)?;
        plan.planted.clone_from(&options.plant);
        let report = simulate(&plan, settings).build_report(&plan, String::new(), String::new());
        let figures = report.staleness.and_then(|measurement| measurement.figures.ok());
        figures.ok_or_else(|| format!("the run with seed {seed} measured no read"))
    });

    let mut total = Staleness::default();
    for run in runs {
        total.add(&run?);
    }
    Ok(INTERVALS_MS.map(|interval| {
        let reads = total.with_faults.reads_in(interval.start * 1_000..interval.end * 1_000);
        Point { fresh: reads.fresh, reads: reads.total() }
    }))
}

/// Plans one `links` fault that provides the delays, and the trials within it. No repair runs, because
/// the model has none.
fn plan_trials(quorums: Quorums, seed: u64) -> Result<Plan, String> {
    let [read, write] = [quorums.read, quorums.write].map(|replicas| ["one", "two"][replicas - 1]);
    let fault_ms = (TRIALS_PER_RUN + 2) * TRIAL_MS;
    let text = format!(
        "campaign: visibility\n\
         cluster: {{nodes: {REPLICAS}, read_repair: none, merkle_interval: 10m}}\n\
         workload: {{register: {{keys: 1, clients: 2, rate: 1, read_level: {read}, write_level: {write}}}}}\n\
         phases: {{faults: {}ms}}\n\
         faults: {{between: 1s, kinds: [links: {{jitter: {DELAY_MS_MAX}ms, for: {fault_ms}ms}}]}}\n",
        fault_ms + 3_000
    );
    let mut plan = make_plan(&campaign::parse("visibility", &text).map_err(|error| error.to_string())?, seed);
    let start_ms = plan.faults.first().ok_or("the plan has no fault")?.at_ms;

    let mut random = ChaCha8Rng::seed_from_u64(seed);
    plan.operations.clear();
    for value in 1..=TRIALS_PER_RUN {
        let (coordinators, offset_ms) = sample_trial(&mut random);
        let [writer, reader] = coordinators.map(|at| NodeId(at as u16 + 1));
        let at_ms = start_ms + value * TRIAL_MS;
        let key = "k0".to_owned();
        plan.operations.extend([
            PlannedOperation { at_ms, client: 0, node: writer, action: Action::Write { key: key.clone(), value } },
            PlannedOperation { at_ms: at_ms + offset_ms, client: 1, node: reader, action: Action::Read { key } },
        ]);
    }
    Ok(plan)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_node_matches_only_the_model_of_its_own_quorums() {
        let options = Options::for_tests(1);
        let section = run(&options).expect("the trials run").remove(0);
        assert!(section.agrees(), "{section}");

        let measured = measure(&options, Quorums { read: 1, write: 1 }).expect("the trials run");
        assert!(deviation(&measured, &predict(Quorums { read: 2, write: 1 }, Choice::Random)) > DEVIATION_MAX);
    }
}
