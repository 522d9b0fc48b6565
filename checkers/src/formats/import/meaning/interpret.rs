//! Runs the steps that interpret a history, and skips those that its rows give no cause for.

use super::edits::apply;
use super::{absence, expiry, increments, leases, names, offsets};
use crate::datatypes::locks;
use crate::formats::import::fields::marks::Mark;
use crate::formats::import::fields::roles::Role;
use crate::formats::import::fields::synonyms::Synonyms;
use crate::formats::import::schema::decode::Decoder;
use crate::history::recording::Recording;

/// Interprets a recording whose records are in their final order. `decoder` decoded its rows, if the
/// format has any.
pub(crate) fn interpret(recording: &mut Recording, decoder: Option<&Decoder>, synonyms: &Synonyms) {
    if !synonyms.is_enabled {
        return;
    }
    let Some(decoder) = decoder.filter(|decoder| decoder.is_textual) else {
        return names::translate(recording, synonyms);
    };
    let has = |role: Role| decoder.mapping.has(role);

    if decoder.mapping.has_consumer_groups {
        let caveat = "Several groups consume the messages, and each may receive its own copy. Log the offsets, or check \
                      the consumers of one group at a time.";
        recording.reading.caveat = Some(caveat.to_owned());
    }
    if decoder.needs_all_records {
        apply(recording, absence::spelled_out);
    }
    if has(Role::Offset) {
        apply(recording, offsets::attach);
    }
    names::translate(recording, synonyms);
    if !has(Role::Input) && !has(Role::Result) {
        increments::recognize_totals(recording);
    }
    if !decoder.needs_all_records {
        return;
    }

    apply(recording, absence::repeated_deletes);
    apply(recording, absence::missed_deletes);
    apply(recording, absence::declined_swaps);
    if decoder.mapping.is_lease_guessed {
        apply(recording, leases::doubt_after_timeout);
    } else if has(Role::Ttl) {
        let has_locks = recording.records.iter().any(|record| locks::acquires(&record.f) == Some(true));
        apply(recording, if has_locks { leases::release_expired } else { expiry::delete_expired });
    }
    recording.records.iter_mut().for_each(Mark::remove_all);
}
