//! Decides which of several candidate plans runs next on real processes, and when each is decided.
//!
//! Real runs are not deterministic, so a candidate is accepted if enough of its runs reproduce the anomaly. The first
//! accepted candidate in order wins. A run is cancelled as soon as its result cannot change the winner.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use hearsay_machine::Coordinator;

use super::Witness;

/// The result of trying several candidates.
#[derive(Debug, Default)]
pub struct RaceResult {
    /// The index of the first candidate that reproduced the anomaly, and the place of the anomaly.
    pub winner: Option<(usize, Witness)>,
    /// The indexes of the candidates that are known not to reproduce it.
    pub rejected: Vec<usize>,
    /// The number of candidates that have run.
    pub tried: u64,
}

/// The runs of one candidate.
struct Runs<R> {
    started: u32,
    missed: u32,
    /// The results of the runs that reproduced the anomaly.
    shown: Vec<R>,
}

/// The state of a race. `R` is the result of a run that reproduced the anomaly.
pub(super) struct Race<'a, R> {
    repeats: u32,
    needed: u32,
    until: Option<Instant>,
    candidates: Vec<Runs<R>>,
    /// For each candidate, whether its runs must end.
    cancelled: &'a [AtomicBool],
}

impl<'a, R> Race<'a, R> {
    pub(super) fn new(repeats: u32, needed: u32, until: Option<Instant>, cancelled: &'a [AtomicBool]) -> Self {
        let candidates = cancelled.iter().map(|_| Runs { started: 0, missed: 0, shown: Vec::new() }).collect();
        Race { repeats, needed, until, candidates, cancelled }
    }

    fn is_accepted(&self, runs: &Runs<R>) -> bool {
        runs.shown.len() >= self.needed as usize
    }

    fn is_rejected(&self, runs: &Runs<R>) -> bool {
        runs.missed > self.repeats - self.needed
    }

    /// Returns the result without the witness, and the index and one run of the winner.
    pub(super) fn finish(mut self) -> (RaceResult, Option<(usize, R)>) {
        let rejected = (0..self.candidates.len()).filter(|index| self.is_rejected(&self.candidates[*index])).collect();
        let tried = self.candidates.iter().filter(|runs| runs.started > 0).count() as u64;
        let winner = self.candidates.iter().position(|runs| self.is_accepted(runs));
        let winner = winner.and_then(|index| Some((index, self.candidates[index].shown.pop()?)));
        (RaceResult { winner: None, rejected, tried }, winner)
    }
}

impl<R: Send> Coordinator for Race<'_, R> {
    type Job = usize;
    type Message = (usize, Option<R>);

    /// A candidate that has failed once is confirmed first. Then every candidate gets a first run, and only spare
    /// workers repeat a run whose result is open.
    fn next_job(&mut self) -> Option<usize> {
        let has_begun = self.candidates.iter().any(|runs| runs.started > 0);
        if has_begun && self.until.is_some_and(|until| Instant::now() >= until) {
            return None;
        }
        let is_open = |(index, runs): &(usize, &Runs<R>)| {
            runs.started < self.repeats && !self.cancelled[*index].load(Ordering::Relaxed)
        };
        let open = self.candidates.iter().enumerate().filter(is_open);
        let (index, _) = open.min_by_key(|(_, runs)| if runs.shown.is_empty() { runs.started + 1 } else { 0 })?;
        self.candidates[index].started += 1;
        Some(index)
    }

    fn receive(&mut self, message: Option<(usize, Option<R>)>, _: usize) {
        let Some((index, result)) = message.filter(|(index, _)| !self.cancelled[*index].load(Ordering::Relaxed)) else {
            return;
        };
        match result {
            Some(result) => self.candidates[index].shown.push(result),
            None => self.candidates[index].missed += 1,
        }
        let decided = match &self.candidates[index] {
            runs if self.is_accepted(runs) => &self.cancelled[index..],
            runs if self.is_rejected(runs) => &self.cancelled[index..=index],
            _ => &[],
        };
        for flag in decided {
            flag.store(true, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_accepted_candidate_wins_and_cancels_the_later_ones() {
        let cancelled = [(); 4].map(|()| AtomicBool::new(false));
        let flags = || cancelled.each_ref().map(|flag| flag.load(Ordering::Relaxed));
        let mut race = Race::new(2, 2, None, &cancelled);
        assert_eq!([(); 3].map(|()| race.next_job()), [Some(0), Some(1), Some(2)]);

        race.receive(Some((2, Some('a'))), 0);
        assert_eq!(race.next_job(), Some(2), "a confirmation precedes a new candidate");
        race.receive(Some((2, Some('b'))), 0);
        assert_eq!(flags(), [false, false, true, true]);

        race.receive(Some((0, None)), 0);
        race.receive(Some((1, Some('c'))), 0);
        assert_eq!([(); 2].map(|()| race.next_job()), [Some(1), None]);
        race.receive(Some((1, Some('d'))), 0);

        let (result, winner) = race.finish();
        assert_eq!((winner, result.rejected, result.tried), (Some((1, 'd')), vec![0], 3));
    }
}
