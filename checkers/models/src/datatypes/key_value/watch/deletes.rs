//! Checks the delete events of one key, given a valid order of its writes.
//!
//! A delete event has no value, so only its place among the writes identifies it. The delete events
//! between two adjacent writes form a *gap*. Deleting an absent key may or may not cause an event.
//! Every correct history satisfies these rules, whatever its indeterminate deletes did:
//!
//! | Kind | Rule |
//! |---|---|
//! | `missed-delete` | All watchers see the same number of events in a gap. |
//! | `missed-delete` | No acknowledged delete lies in a period in which the events show a value. |
//! | `unexpected-delete` | Each event has its own delete, which may have taken effect at that point. |
//! | `missed-change` | A final watch stops at a delete event only if the key may have been absent. |
//!
//! The rules are checked separately in O(n log n). They can miss a violation that shows only in the
//! order of several deletes that overlap the same writes.

use std::collections::{BTreeMap, BTreeSet};

use super::{Change, Changes, NEVER, Violation};
use crate::checker::per_key::operation_label;
use crate::verdict::kind::Kind;
use hearsay_history::event::ProcessId;
use hearsay_history::operation::PairedOperation;
use hearsay_history::util::text::{capitalized, counted};

type Operation<'o, 'r> = &'o PairedOperation<'r>;

/// The part of a gap that one process saw.
struct View<'o, 'r> {
    /// The change before the gap, if the process saw it.
    after: Option<u32>,
    /// The change after the gap, if the process saw it.
    before: Option<u32>,
    /// The watch that delivered each delete event.
    events: Vec<Operation<'o, 'r>>,
    /// The last watch that contributed to the view.
    watch: Operation<'o, 'r>,
}

/// The delete events that the watchers of one key saw.
#[derive(Default)]
pub(super) struct Sightings<'o, 'r> {
    /// The views of the processes whose last event was a delete.
    open: BTreeMap<ProcessId, View<'o, 'r>>,
    /// The views that ended with a write.
    closed: Vec<View<'o, 'r>>,
    /// The final watches after which the last event of their process was a delete.
    pub(super) stopped_at_delete: Vec<Operation<'o, 'r>>,
}

/// The place of a gap. `Before` is used only for the first change of a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Before(u32),
    After(u32),
}

/// For each gap, the first watch that delivered each of its events.
type Gaps<'o, 'r> = BTreeMap<Place, Vec<Operation<'o, 'r>>>;

/// An event of a run, with the positions between which it must have happened.
struct Event<'o, 'r> {
    kind: EventKind<'o, 'r>,
    earliest: u32,
    latest: u32,
}

#[derive(Clone, Copy)]
enum EventKind<'o, 'r> {
    /// The change with this index.
    Write(u32),
    /// A delete event, and the watch that delivered it.
    Delete(Place, Operation<'o, 'r>),
}

impl<'o, 'r> Sightings<'o, 'r> {
    /// Records a delete event. `after` is the last change that the process saw.
    pub(super) fn saw_delete(&mut self, watch: Operation<'o, 'r>, after: Option<u32>) {
        let view = self.open.entry(watch.client()).or_insert(View { after, before: None, events: Vec::new(), watch });
        view.events.push(watch);
        view.watch = watch;
    }

    /// Records the event of a change, which ends the process's view of the preceding gap.
    pub(super) fn saw_write(&mut self, watch: Operation<'o, 'r>, after: Option<u32>, change: u32) {
        let events = self.open.remove(&watch.client()).map(|view| view.events).unwrap_or_default();
        self.closed.push(View { after, before: Some(change), events, watch });
    }

    /// Whether the last event that the process saw was a delete.
    pub(super) fn is_at_delete(&self, process: ProcessId) -> bool {
        self.open.contains_key(&process)
    }

    /// Compares the events with `deletes`, the deletes that did not fail.
    pub(super) fn find_violations(
        &self,
        changes: &Changes<'o, 'r>,
        mut deletes: Vec<Operation<'o, 'r>>,
    ) -> Vec<Violation<'o, 'r>> {
        let (gaps, disagreements) = self.merge_views(changes);
        if !disagreements.is_empty() {
            return disagreements;
        }

        deletes.sort_by_key(|delete| delete.began);
        let runs = bounded_runs(changes, &gaps);

        let mut violations = find_missed(changes, &runs, &deletes);
        violations.extend(find_unexpected(changes, &runs, &deletes));
        violations.extend(self.find_unexpected_without_writes(&deletes));
        violations.extend(self.find_early_stops(changes, &deletes));
        violations
    }

    /// Merges the views of each gap, and returns the disagreements between them.
    fn merge_views(&self, changes: &Changes<'o, 'r>) -> (Gaps<'o, 'r>, Vec<Violation<'o, 'r>>) {
        let mut views: BTreeMap<Place, Vec<&View<'o, 'r>>> = BTreeMap::new();
        for view in self.closed.iter().chain(self.open.values()) {
            let after = view.after.or_else(|| Some(changes.all[view.before? as usize].previous?.other));
            if let Some(place) = after.map(Place::After).or(view.before.map(Place::Before)) {
                views.entry(place).or_default().push(view);
            }
        }

        let mut gaps = Gaps::new();
        let mut disagreements = Vec::new();
        for (place, views) in views {
            let longest = views.iter().max_by_key(|view| view.events.len()).expect("a gap has a view");
            let mut complete = views.iter().filter(|view| view.after.is_some() && view.before.is_some());
            if let Some(short) = complete.find(|view| view.events.len() < longest.events.len()) {
                disagreements.push(explain_disagreement(changes, place, [longest, short]));
            }

            let mut events = longest.events.clone();
            for view in &views {
                // A process that began to watch within the gap saw its last events.
                let skipped = if view.after.is_some() { 0 } else { events.len() - view.events.len() };
                for (first, watch) in events[skipped..].iter_mut().zip(&view.events) {
                    *first = std::cmp::min_by_key(*first, *watch, |watch| end(watch));
                }
            }
            gaps.insert(place, events);
        }
        (gaps, disagreements)
    }

    /// Finds processes that saw no write, and more delete events than there were deletes.
    fn find_unexpected_without_writes(&self, deletes: &[Operation<'o, 'r>]) -> Vec<Violation<'o, 'r>> {
        let unexpected = self.open.values().filter(|view| view.after.is_none()).filter_map(|view| {
            let mut events = view.events.iter().enumerate();
            events.find(|(at, watch)| deletes.get(*at).is_none_or(|delete| end(watch) < delete.began))
        });
        unexpected.map(|(_, watch)| explain_unexpected(watch, "before any write")).collect()
    }

    /// Finds final watches that stopped at a delete event although the key had a value throughout.
    fn find_early_stops(&self, changes: &Changes<'o, 'r>, deletes: &[Operation<'o, 'r>]) -> Vec<Violation<'o, 'r>> {
        let writes = WritesByStart::of(changes);
        let mut latest_ends = vec![0];
        for (at, delete) in deletes.iter().enumerate() {
            latest_ends.push(latest_ends[at].max(end(delete)));
        }

        let early_stops = self.stopped_at_delete.iter().filter_map(|watch| {
            let begun = deletes.partition_point(|delete| delete.began <= end(watch));
            let change = writes.first_after(latest_ends[begun]).filter(|change| change.ended < watch.began)?;
            let explanation = vec![
                format!("{} ended a final watch at a delete.", capitalized(&operation_label(watch))),
                format!(
                    "But the write of {} had taken effect before that watch began, and no delete can have followed \
                     the write, so a change was missed.",
                    change.value
                ),
            ];
            Some((Kind::MissedChange, explanation, change.write.into_iter().chain([*watch]).collect()))
        });
        early_stops.collect()
    }
}

fn end(operation: &PairedOperation<'_>) -> u32 {
    operation.ended.unwrap_or(NEVER)
}

/// The sorted starts of the changes, each with the first change to end that began then or later.
struct WritesByStart<'c, 'o, 'r>(Vec<(u32, &'c Change<'o, 'r>)>);

impl<'c, 'o, 'r> WritesByStart<'c, 'o, 'r> {
    fn of(changes: &'c Changes<'o, 'r>) -> Self {
        let mut starts: Vec<_> = changes.all.iter().map(|change| (change.began, change)).collect();
        starts.sort_by_key(|(began, _)| *began);
        for at in (1..starts.len()).rev() {
            starts[at - 1].1 = std::cmp::min_by_key(starts[at - 1].1, starts[at].1, |change| change.ended);
        }
        WritesByStart(starts)
    }

    /// Returns the first change to end among those that began after the position.
    fn first_after(&self, position: u32) -> Option<&'c Change<'o, 'r>> {
        self.0.get(self.0.partition_point(|(began, _)| *began <= position)).map(|(_, change)| *change)
    }
}

/// Lists the events of each run that a watch saw, and bounds each event by its neighbors.
fn bounded_runs<'o, 'r>(changes: &Changes<'o, 'r>, gaps: &Gaps<'o, 'r>) -> Vec<Vec<Event<'o, 'r>>> {
    let writes = WritesByStart::of(changes);
    let delete_events = |place, earliest| {
        let watches = gaps.get(&place).into_iter().flatten();
        watches.map(move |watch| Event { kind: EventKind::Delete(place, watch), earliest, latest: end(watch) })
    };

    let mut runs = Vec::new();
    for (head, first) in (0..).zip(&changes.all).filter(|(_, change)| change.is_seen && change.previous.is_none()) {
        let mut events: Vec<_> = delete_events(Place::Before(head), 0).collect();
        let mut next = Some(head);
        let mut earliest = 0;
        while let Some(at) = next {
            let change = &changes.all[at as usize];
            earliest = earliest.max(change.began);
            events.push(Event { kind: EventKind::Write(at), earliest, latest: change.ended });

            earliest = earliest.max(change.final_watch.map_or(0, |watch| watch.began));
            events.extend(delete_events(Place::After(at), earliest));
            next = change.next.map(|link| link.other);
        }

        // A later write that is not part of the run follows all events of the run.
        let mut latest = writes.first_after(earliest.max(first.ended)).map_or(NEVER, |change| change.ended);
        for event in events.iter_mut().rev() {
            latest = latest.min(event.latest);
            event.latest = latest;
        }
        runs.push(events);
    }
    runs
}

/// Finds acknowledged deletes that lie within a sequence of writes without a delete event.
fn find_missed<'o, 'r>(
    changes: &Changes<'o, 'r>,
    runs: &[Vec<Event<'o, 'r>>],
    deletes: &[Operation<'o, 'r>],
) -> Vec<Violation<'o, 'r>> {
    let mut violations = Vec::new();
    for writes in runs.iter().flat_map(|run| run.split(|event| matches!(event.kind, EventKind::Delete(..)))) {
        // Each entry has a change, a position until which it shows a value, and the watch that says so.
        let mut evidence = Vec::new();
        for event in writes {
            let EventKind::Write(at) = event.kind else { continue };
            let change = &changes.all[at as usize];
            evidence.extend(change.previous.map(|link| (change, event.earliest, link.watch)));
            evidence.extend(change.final_watch.map(|watch| (change, event.earliest.max(watch.began), watch)));
        }
        let Some((_, until, _)) = evidence.last() else { continue };

        let later = &deletes[deletes.partition_point(|delete| delete.began <= writes[0].latest)..];
        for delete in later.iter().take_while(|delete| delete.began < *until).filter(|delete| end(delete) < *until) {
            let (change, _, watch) = evidence[evidence.partition_point(|(_, until, _)| *until <= end(delete))];
            let explanation = vec![
                format!("{} deleted the key, and the delete was acknowledged.", capitalized(&operation_label(delete))),
                format!(
                    "{} watched past that point, up to the value {}. The events show that the key had a value \
                     throughout the delete, so the delete was missed.",
                    capitalized(&operation_label(watch)),
                    change.value
                ),
            ];
            violations.push((Kind::MissedDelete, explanation, vec![*delete, watch]));
        }
    }
    violations
}

/// Finds delete events that cannot be matched to a delete of their own.
fn find_unexpected<'o, 'r>(
    changes: &Changes<'o, 'r>,
    runs: &[Vec<Event<'o, 'r>>],
    deletes: &[Operation<'o, 'r>],
) -> Vec<Violation<'o, 'r>> {
    let unmatched = |includes: &dyn Fn(Place) -> bool| {
        let mut events: Vec<_> = runs.iter().flatten().collect();
        events.sort_by_key(|event| event.latest);

        // The matching is maximal if each event takes the suitable delete that ends first.
        let mut waiting = deletes.iter().enumerate().peekable();
        let mut available = BTreeSet::new();
        let mut violations = Vec::new();
        for event in events {
            let EventKind::Delete(place, watch) = event.kind else { continue };
            if !includes(place) {
                continue;
            }

            while let Some((at, delete)) = waiting.next_if(|(_, delete)| delete.began <= event.latest) {
                available.insert((end(delete), at));
            }
            match available.range((event.earliest, 0)..).next().copied() {
                _ if event.latest < event.earliest => violations.push(explain_early(changes, place, watch)),
                Some(delete) => drop(available.remove(&delete)),
                None => violations.push(explain_unexpected(watch, &describe(changes, place))),
            }
        }
        violations
    };
    if runs.len() == 1 {
        return unmatched(&|_| true);
    }

    // The events at the end of one run may be the same as those at the start of another.
    let violations = unmatched(&|place| matches!(place, Place::After(_)));
    if !violations.is_empty() {
        return violations;
    }
    unmatched(&|place| !matches!(place, Place::After(at) if changes.all[at as usize].next.is_none()))
}

fn describe(changes: &Changes<'_, '_>, place: Place) -> String {
    match place {
        Place::Before(change) => format!("before {}", changes.value(change)),
        Place::After(change) => format!("after {}", changes.value(change)),
    }
}

fn explain_disagreement<'o, 'r>(
    changes: &Changes<'o, 'r>,
    place: Place,
    views: [&View<'o, 'r>; 2],
) -> Violation<'o, 'r> {
    let saw = views.map(|view| {
        let who = capitalized(&operation_label(view.watch));
        let events = counted(view.events.len() as u64, "delete");
        format!("{who} saw {events} {} and before the next write.", describe(changes, place))
    });
    let conclusion = "One process missed a delete, or the other saw one too many.".to_owned();
    (Kind::MissedDelete, saw.into_iter().chain([conclusion]).collect(), views.map(|view| view.watch).to_vec())
}

/// Describes a delete event that had happened before an observation that must precede it.
fn explain_early<'o, 'r>(changes: &Changes<'o, 'r>, place: Place, watch: Operation<'o, 'r>) -> Violation<'o, 'r> {
    let explanation = vec![
        format!("{} saw a delete {}.", capitalized(&operation_label(watch)), describe(changes, place)),
        "But a write or final watch that began later precedes that delete in the events, so a change was missed."
            .to_owned(),
    ];
    (Kind::MissedChange, explanation, vec![watch])
}

fn explain_unexpected<'o, 'r>(watch: Operation<'o, 'r>, place: &str) -> Violation<'o, 'r> {
    let explanation = vec![
        format!("{} saw a delete {place}.", capitalized(&operation_label(watch))),
        "No delete can have taken effect at that point, except those that explain other events.".to_owned(),
    ];
    (Kind::UnexpectedDelete, explanation, vec![watch])
}
