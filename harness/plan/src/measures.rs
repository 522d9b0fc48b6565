//! The names under `limits` that bound a measurement of the harness instead of a counter of the nodes.

use hearsay_faults::reading::{Node, Reader, show_ms};
use hearsay_support::sizes::{format_size, parse_size};

/// A quantity that a run measures after the faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Measure {
    /// The milliseconds from a heal until the clients are served.
    TimeToService,
    /// The milliseconds from a heal until the views or the replicas agree.
    TimeToAgreement,
    /// The median latency of the slowest kind of operation, in milliseconds.
    Latency,
    /// The CPU time of a node, as a percentage of one core.
    Cpu,
    /// The bytes of a node's anonymous memory.
    Memory,
    /// The total length of the files on a node's disk.
    DiskSpace,
    /// The number of a node's file descriptors.
    OpenFiles,
    /// The bytes that a node sends per second.
    Traffic,
}

impl Measure {
    /// The measures that are sampled from the processes of the nodes.
    pub const RESOURCES: [Measure; 5] =
        [Measure::Cpu, Measure::Memory, Measure::DiskSpace, Measure::OpenFiles, Measure::Traffic];

    /// Returns all measures.
    pub fn all() -> impl Iterator<Item = Measure> {
        [Measure::TimeToService, Measure::TimeToAgreement, Measure::Latency].into_iter().chain(Measure::RESOURCES)
    }

    /// Returns the measure that a key under `limits` names.
    pub fn named(key: &str) -> Option<Measure> {
        Measure::all().find(|measure| measure.key() == key)
    }

    /// Returns the key under `limits`.
    pub fn key(self) -> &'static str {
        match self {
            Measure::TimeToService => "time_to_service",
            Measure::TimeToAgreement => "time_to_agreement",
            Measure::Latency => "latency",
            Measure::Cpu => "cpu",
            Measure::Memory => "memory",
            Measure::DiskSpace => "disk_space",
            Measure::OpenFiles => "open_files",
            Measure::Traffic => "traffic",
        }
    }

    /// Reads a maximum.
    pub(crate) fn read(self, node: &Node, reader: &mut Reader) -> Option<u64> {
        let key = self.key();
        // `Mb` could mean bits.
        let size = |text: &str| if text.ends_with('B') { parse_size(text).ok() } else { None };
        match self {
            Measure::TimeToService | Measure::TimeToAgreement | Measure::Latency => {
                reader.duration_ms(node, key, 1..=u64::from(u32::MAX))
            }
            Measure::Cpu => {
                reader.word(node, key, "a percentage of one core such as 50%", |it| it.strip_suffix('%')?.parse().ok())
            }
            Measure::Memory | Measure::DiskSpace => reader.word(node, key, "a size such as 200MiB", size),
            Measure::OpenFiles => reader.number(node, key, 0..=u64::MAX),
            Measure::Traffic => {
                reader.word(node, key, "a size per second such as 500KiB/s", |it| size(it.strip_suffix("/s")?))
            }
        }
    }

    /// Formats a value exactly, in the syntax of a campaign.
    pub(crate) fn write(self, value: u64) -> String {
        match self {
            Measure::TimeToService | Measure::TimeToAgreement | Measure::Latency => format!("{value}ms"),
            Measure::Memory | Measure::DiskSpace => format!("{value}B"),
            Measure::Traffic => format!("{value}B/s"),
            Measure::Cpu | Measure::OpenFiles => self.show(value),
        }
    }

    /// Formats a value for a sentence.
    pub fn show(self, value: u64) -> String {
        match self {
            Measure::TimeToService | Measure::TimeToAgreement | Measure::Latency => show_ms(value),
            Measure::Cpu => format!("{value}%"),
            Measure::Memory | Measure::DiskSpace => format_size(value),
            Measure::OpenFiles => value.to_string(),
            Measure::Traffic => format!("{}/s", format_size(value)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::parse;

    fn limits(text: &str) -> Result<Vec<u64>, String> {
        let campaign =
            format!("campaign: c\nsubject: etcd\nworkload: {{register: {{}}}}\nphases: {{warmup: 1s}}\nlimits: {text}");
        let campaign = parse("c.yaml", &campaign).map_err(|error| error.to_string())?;
        Ok(campaign.limits.values().map(|(_, max)| *max).collect())
    }

    #[test]
    fn a_limit_needs_its_unit() {
        let valid = "{cpu: 250%, latency: 1.5s, memory: 1.5 GiB, open_files: 9, traffic: 2MB/s}";
        assert_eq!(limits(valid), Ok(vec![250, 1_500, 3 << 29, 9, 2_000_000]));
        for (text, help) in [
            ("{memory: 200}", "200MiB"),
            ("{memory: 200Mb}", "200MiB"),
            ("{traffic: 1MiB}", "500KiB/s"),
            ("{latency: 50}", "50ms"),
            ("{memroy: 1MiB}", "did you mean `memory`?"),
        ] {
            assert!(limits(text).is_err_and(|error| error.contains(help)), "{text}: {:?}", limits(text));
        }
    }

    #[test]
    fn a_written_limit_is_read_exactly() {
        for measure in Measure::all() {
            assert_eq!(limits(&format!("{{{}: {}}}", measure.key(), measure.write(123_457))), Ok(vec![123_457]));
        }
    }
}
