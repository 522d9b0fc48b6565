//! The flags of `hearsay check` that configure the models.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use hearsay_checkers::transactions::{Allowed, UnknownAnomaly};
use hearsay_checkers::{CheckOptions, NilReads, Observer, StopFn};
use hearsay_inputs::default_memory_bytes;
use hearsay_support::durations::parse_time;
use hearsay_support::sizes::parse_size;
use serde::Deserialize;
use serde_json::Value;

/// The options that configure the models.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct ModelArgs {
    /// Model options as JSON, such as {"data":{"bank_total":100}}
    #[arg(long, value_name = "JSON", value_parser = options)]
    options: Option<Value>,
    /// Time limit for each model that has to search, such as 30s. Beyond it, the verdict is unknown
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    budget: Option<Duration>,
    /// Memory limit, such as 500MB. A larger history is checked while it is read, if its models allow that
    /// [default: half of the memory that the process may use]
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    pub(crate) memory: Option<u64>,
    /// Maximum difference between the clients' clocks, such as 5ms. Operations closer than that count as concurrent
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    clock_error: Option<Duration>,
    /// Meaning of a successful read of nil: absent (the key had no value) or unknown [default: unknown for Knossos's
    /// format, otherwise absent]
    #[arg(long, value_name = "MEANING", value_parser = nil_reads)]
    nil_reads: Option<NilReads>,
    /// Anomalies that the database allows by design, such as internal. Isolation levels ignore them
    #[arg(long, value_name = "ANOMALY,...", value_parser = allowed)]
    allow: Option<Allowed>,
    /// Functions to skip because they neither read nor change the data
    #[arg(long, value_name = "FUNCTION", value_delimiter = ',')]
    ignore: Vec<String>,
    /// Check every register model or isolation level, and show the strongest that hold and the weakest that are violated
    #[arg(long, conflicts_with = "model")]
    pub(crate) strongest: bool,
    /// Write a timeline of the clearest violation, or of a valid order of the operations. With --strongest, write a
    /// diagram of the models that hold
    #[arg(long, value_name = "FILE")]
    pub(crate) svg: Option<PathBuf>,
    #[arg(skip)]
    pub(crate) observer: Observer,
}

impl ModelArgs {
    /// Applies the flags to `options`. The time budget starts with this call.
    pub(crate) fn limit(&self, mut options: CheckOptions) -> CheckOptions {
        if let Some(given) = &self.options {
            let mut all = serde_json::to_value(&options).expect("options always serialize");
            overlay(&mut all, given);
            // The given options are valid on their own, even if they select another form of a value.
            let merged = CheckOptions::deserialize(all).or_else(|_| CheckOptions::deserialize(given));
            options = CheckOptions { orders: options.orders, ..merged.expect("the argument was validated") };
        }
        options.observer = self.observer.clone();
        options.threads = crate::cli::cores() as u64;
        options.budget.memory_bytes_max =
            self.memory.unwrap_or_else(|| options.budget.memory_bytes_max.min(default_memory_bytes()));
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

    /// The memory limit for a history and for checking it.
    pub(crate) fn memory_bytes(&self) -> u64 {
        self.memory.unwrap_or_else(default_memory_bytes)
    }

    /// The options of a history without a plan.
    pub(crate) fn options(&self) -> CheckOptions {
        self.limit(CheckOptions::default())
    }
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

fn options(json: &str) -> Result<Value, String> {
    serde_json::from_str::<CheckOptions>(json)
        .and_then(|_| serde_json::from_str(json))
        .map_err(|error| error.to_string())
}

/// Replaces the values in `base` that `changes` sets, at any depth.
fn overlay(base: &mut Value, changes: &Value) {
    match changes.as_object() {
        Some(changes) if base.is_object() => {
            for (name, value) in changes {
                overlay(&mut base[name], value);
            }
        }
        _ => *base = changes.clone(),
    }
}
