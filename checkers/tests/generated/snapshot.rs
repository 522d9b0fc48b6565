//! Compares the verdicts on generated histories with the counts and hashes in `snapshots`.
//!
//! A snapshot detects a change, but does not show which side is right. With `UPDATE_GOLDEN=1`, the
//! tests rewrite the snapshots and save every history and verdict in `target/tmp/generated`. To review
//! a change, do that before and after it, and compare the two directories.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use hearsay_checkers::transactions::Analysis;
use hearsay_checkers::{Judgement, Verdict};

/// A polynomial hash. Unlike the standard library's hasher, it is the same in every release of Rust.
#[derive(Default)]
struct Hash(u32);

impl Hash {
    fn add(&mut self, text: &str) {
        self.0 = text.bytes().fold(self.0, |hash, byte| hash.wrapping_mul(16_777_619).wrapping_add(byte.into()));
    }
}

/// A summary of one model's verdicts.
#[derive(Default)]
pub(super) struct Tally {
    pub(super) holds: usize,
    pub(super) violated: usize,
    unknown: usize,
    /// The hash of the judgements and of the kinds of violations.
    verdicts: Hash,
    /// The hash of the explanations, evidence and assumptions.
    details: Hash,
}

/// The results of one test.
pub(super) struct Snapshot {
    pub(super) models: BTreeMap<String, Tally>,
    notes: BTreeMap<&'static str, Hash>,
    /// All histories and results, if the snapshot is being updated.
    transcript: Option<String>,
}

impl Snapshot {
    pub(super) fn new() -> Snapshot {
        let transcript = std::env::var_os("UPDATE_GOLDEN").map(|_| String::new());
        Snapshot { models: BTreeMap::new(), notes: BTreeMap::new(), transcript }
    }

    /// Records an input, or a result that is not a verdict.
    pub(super) fn note(&mut self, topic: &'static str, text: &str) {
        self.notes.entry(topic).or_default().add(text);
        if let Some(transcript) = &mut self.transcript {
            writeln!(transcript, "{topic}: {text}").unwrap();
        }
    }

    pub(super) fn add(&mut self, verdict: &Verdict) {
        let tally = self.models.entry(verdict.checker.clone()).or_default();
        match verdict.judgement {
            Judgement::Holds => tally.holds += 1,
            Judgement::Violated => tally.violated += 1,
            Judgement::Unknown => tally.unknown += 1,
        }

        let kinds: Vec<&str> = verdict.kinds.iter().map(|found| found.kind.as_str()).collect();
        let details = serde_json::to_string(verdict).unwrap();
        tally.verdicts.add(&format!("{} {} {}", verdict.judgement, verdict.liveness, kinds.join(" ")));
        tally.details.add(&details);

        if let Some(transcript) = &mut self.transcript {
            writeln!(transcript, "{details}").unwrap();
        }
    }

    pub(super) fn add_analysis(&mut self, analysis: &Analysis) {
        self.note("levels", &format!("{:?} {:?}", analysis.strongest(), analysis.weakest_broken()));
        for finding in &analysis.findings {
            self.note("anomalies", &format!("{} {}", finding.anomaly, finding.count));
            self.note("explanations", &finding.sentences.join(" "));
        }
    }

    /// Compares the results with the stored snapshot, or replaces that snapshot.
    pub(super) fn assert_unchanged(&self, name: &str) {
        let mut actual = String::new();
        for (topic, hash) in &self.notes {
            writeln!(actual, "{topic}: {:08x}", hash.0).unwrap();
        }
        for (model, Tally { holds, violated, unknown, verdicts, details }) in &self.models {
            let hashes = format!("verdicts {:08x}, details {:08x}", verdicts.0, details.0);
            writeln!(actual, "{model}: {holds} hold, {violated} violated, {unknown} unknown, {hashes}").unwrap();
        }

        let file = format!("{name}.txt");
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("generated/snapshots").join(&file);
        if let Some(transcript) = &self.transcript {
            let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("generated");
            fs::create_dir_all(&directory).unwrap();
            fs::write(directory.join(&file), transcript).unwrap();
            fs::write(&path, &actual).unwrap();
        }

        let expected = fs::read_to_string(&path).unwrap_or_default();
        assert!(
            expected.lines().eq(actual.lines()),
            "{} has:\n{expected}\nbut the results are:\n{actual}\nhelp: see {} for how to review and accept a change",
            path.display(),
            file!()
        );
    }
}
