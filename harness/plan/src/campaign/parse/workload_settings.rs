//! Parses the [`Settings`] of a workload from the shapes and defaults in its table of keys.

use std::collections::BTreeMap;

use hearsay_checkers::gossip::ACKNOWLEDGED_WRITES;
use hearsay_faults::reading::{Fields, KeySpec, Reader, Shape};
use hearsay_workloads::{Expectation, Setting, Settings, WorkloadSpec};

use crate::Phases;
use crate::campaign::keys::workload::is_setting;
use crate::campaign::types::expects_convergence;

/// The default of `bursts` for a subject.
const SUBJECT_BURSTS_PERCENT: u64 = 50;
/// The default of `cold_keys` if a check of convergence needs them.
const COLD_KEYS: u64 = 50;
/// No run polls sets and counters, so only the keys that change during its last partition show a repair. Likewise, only
/// the registers whose last write is close to a fault show a loss in the final reads.
const UNPOLLED_KEYS_PER_S: u64 = 4;
const UNPOLLED_KEYS_MAX: u64 = 400;

pub(super) fn read_settings(
    table: &[KeySpec],
    fields: &Fields<'_>,
    is_subject: bool,
    reader: &mut Reader,
) -> Option<Settings> {
    let mut settings = Settings::default();
    let errors_before = reader.mistakes.len();
    if fields.knows("bursts") {
        settings.set(Setting::Bursts, if is_subject { SUBJECT_BURSTS_PERCENT } else { 0 });
    }

    for key in table.iter().filter(|key| is_setting(key)) {
        if matches!(key.shape, Shape::Word(_)) {
            if let Some(word) = fields.word::<String>(key.name, reader) {
                settings.set_word(key.name, &word);
            }
            continue;
        }

        if matches!(key.shape, Shape::Pattern { .. }) {
            if let Some(word) = read_pattern(key, fields, reader) {
                settings.set_word(key.name, &word);
            }
            continue;
        }

        if let Some(number) = fields.number(key.name, reader) {
            settings.set_number(key.name, number);
        }
    }

    // A lock that retires before its lease expires would not test the expiry.
    if settings.get(Setting::Lease).is_some() && fields.get("writes_per_key").is_none() {
        settings.set(Setting::WritesPerKey, 0);
    }
    (reader.mistakes.len() == errors_before).then_some(settings)
}

/// Reads a setting that is stored as it was written. It must be valid in a plan.
fn read_pattern(key: &KeySpec, fields: &Fields<'_>, reader: &mut Reader) -> Option<String> {
    reader.word(fields.get(key.name)?, key.name, &format!("a {}", key.shape), |word| {
        let mut alone = Settings::default();
        alone.set_word(key.name, word);
        alone.problems(&[*key]).is_empty().then(|| word.to_owned())
    })
}

/// Adds cold keys to a workload whose own keys stay in use, if its replicas are expected to converge, or if only the final
/// reads of a subject can show a lost write.
pub(super) fn default_cold_keys(
    workload: &mut WorkloadSpec,
    expect: &BTreeMap<String, Expectation>,
    phases: &Phases,
    has_subject: bool,
) {
    let looks_for_losses = has_subject && expect.get(ACKNOWLEDGED_WRITES).is_some_and(|it| *it != Expectation::Any);
    let count = match workload {
        WorkloadSpec::Register(_) if !looks_for_losses => COLD_KEYS,
        WorkloadSpec::Register(_) | WorkloadSpec::Set(_) | WorkloadSpec::Counter(_) => {
            (phases.load_ms() * UNPOLLED_KEYS_PER_S / 1_000).clamp(COLD_KEYS, UNPOLLED_KEYS_MAX)
        }
        _ => return,
    };
    let load = workload.load_mut();
    let is_unset = load.key_life_ms == 0 && load.settings.get(Setting::ColdKeys).is_none();
    if is_unset && load.mix.write > 0 && (looks_for_losses || expects_convergence(expect)) {
        load.settings.set(Setting::ColdKeys, count);
    }
}
