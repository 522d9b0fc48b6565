//! How models judge: the flags that `hearsay check` has for them.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use hearsay_checkers::transactions::{Allowed, UnknownAnomaly};
use hearsay_checkers::{CheckOptions, NilReads, StopFn};
use hearsay_node::cli::parse_time;

/// How models judge.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct ModelArgs {
    /// Options of the models, as JSON, such as {"data":{"bank_total":100}}
    #[arg(long, value_name = "JSON", value_parser = options)]
    options: Option<CheckOptions>,
    /// Longest time for each model whose work can explode, such as 30s; then its verdict is unknown
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    budget: Option<Duration>,
    /// Most memory for the history and its judging, such as 500MB: more is judged as it is read, or unknown
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub(super) memory: Option<u64>,
    /// By how much the clocks of the clients may differ, such as 5ms: what overlaps within that has no order in time
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    clock_error: Option<Duration>,
    /// What an ok read of nil says: absent (nothing was there) or unknown [default: as the tool that wrote the history takes it]
    #[arg(long, value_name = "MEANING", value_parser = nil_reads)]
    nil_reads: Option<NilReads>,
    /// Anomalies that the database makes on purpose, such as internal: levels of transactions are judged without them
    #[arg(long, value_name = "ANOMALY,...", value_parser = allowed)]
    allow: Option<Allowed>,
    /// Functions that change no data, among operations that no model knows: then a violation beside them counts
    #[arg(long, value_name = "FUNCTION", value_delimiter = ',')]
    ignore: Vec<String>,
    /// Judge by every model of registers, or isolation level of transactions: the strongest that hold, the weakest that are broken
    #[arg(long, conflicts_with = "model")]
    pub(super) strongest: bool,
    /// Draw the clearest violation, else an order that explains the history, over time and under its faults; with --strongest which
    /// models hold
    #[arg(long, value_name = "FILE")]
    pub(super) svg: Option<PathBuf>,
}

impl ModelArgs {
    /// `options` with what was asked for; the time runs from now on.
    pub(super) fn limit(&self, mut options: CheckOptions) -> CheckOptions {
        options.threads = crate::cores::cores() as u64;
        if let Some(memory) = self.memory {
            options.budget.memory_bytes_max = memory;
        }
        if let Some(budget) = self.budget {
            let begun = Instant::now();
            options.budget.stop = Some(StopFn::new(move || begun.elapsed() >= budget));
        }
        if let Some(error) = self.clock_error {
            options.clock_error = u64::try_from(error.as_nanos()).unwrap_or(u64::MAX);
        }
        options.nil_reads = self.nil_reads.or(options.nil_reads);
        if let Some(allow) = &self.allow {
            options.transactions.allow = allow.clone();
        }
        options.ignored_functions.extend(self.ignore.iter().cloned());
        options
    }

    /// Refuses what needs a whole history in memory that does not fit into what was allowed.
    pub(super) fn needs_whole(&self, bytes: u64) -> Result<(), String> {
        match self.memory {
            Some(memory) if bytes > memory => Err(format!(
                "--strongest, --svg, --known and --model-program hold all of a history in memory, here about {} MB, more than the {} MB of --memory: \
                 allow more, or name models with --model instead",
                bytes / 1_000_000,
                memory / 1_000_000
            )),
            _ => Ok(()),
        }
    }

    /// The options of a history without a plan.
    pub(super) fn options(&self) -> CheckOptions {
        self.limit(self.options.clone().unwrap_or_default())
    }
}

/// `500MB`, `2GB`, `1000000`: bytes.
fn size(text: &str) -> Result<u64, String> {
    let expected = || format!("`{text}` is no size: expected such as 500MB or 2GB");
    let digits = text.trim_end_matches(|letter: char| letter.is_ascii_alphabetic());
    let unit: u64 = match &text[digits.len()..] {
        "" | "B" => 1,
        "kB" | "KB" => 1_000,
        "MB" | "M" => 1_000_000,
        "GB" | "G" => 1_000_000_000,
        _ => return Err(expected()),
    };
    digits.parse::<u64>().ok().and_then(|number| number.checked_mul(unit)).ok_or_else(expected)
}

fn nil_reads(word: &str) -> Result<NilReads, String> {
    match word {
        "absent" => Ok(NilReads::Absent),
        "unknown" => Ok(NilReads::Unknown),
        _ => Err("expected absent or unknown".to_owned()),
    }
}

fn allowed(names: &str) -> Result<Allowed, UnknownAnomaly> {
    Allowed::parse(names.split(','))
}

fn options(json: &str) -> Result<CheckOptions, String> {
    serde_json::from_str(json).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_numbers_with_a_unit() {
        for (text, bytes) in [("7", 7), ("12kB", 12_000), ("500MB", 500_000_000), ("2GB", 2_000_000_000)] {
            assert_eq!(size(text), Ok(bytes));
        }
        for text in ["", "MB", "-1", "1.5GB", "5 MB", "99999999999GB", "3 TB"] {
            assert!(size(text).is_err(), "{text}");
        }
    }
}
