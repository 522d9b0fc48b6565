//! The columns by which explanations cite an event: its index, its time, its line and its process.

use super::recording::Process;
use crate::util::text::{UNIX_TIME_MIN, capitalized, format_seconds};

/// Marks an event without a time.
const NO_TIME: u64 = u64::MAX;
const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// The labels of all events, by position.
#[derive(Clone, Debug, Default)]
pub struct Labels {
    /// Empty as long as each index equals its position.
    indices: Vec<u64>,
    times: Vec<u64>,
    lines: Vec<u32>,
    /// Indexes `processes`.
    pub(super) process_numbers: Vec<u32>,
    pub(super) processes: Vec<Process>,
}

impl Labels {
    #[inline]
    pub(super) fn push(&mut self, index: u64, time: Option<u64>, line: u32, process_number: u32) {
        let position = self.times.len() as u64;
        if index != position || !self.indices.is_empty() {
            self.indices.extend(self.indices.len() as u64..position);
            self.indices.push(index);
        }
        self.times.push(time.map_or(NO_TIME, |time| time.min(NO_TIME - 1)));
        self.lines.push(line);
        self.process_numbers.push(process_number);
    }

    pub(super) fn reserve(&mut self, events: usize) {
        self.times.reserve(events);
        self.lines.reserve(events);
        self.process_numbers.reserve(events);
    }

    /// Makes Unix times relative to the first second of the history.
    pub(super) fn remove_epoch(&mut self) {
        let Some(first) = self.times.iter().copied().min().filter(|first| (UNIX_TIME_MIN..NO_TIME).contains(first))
        else {
            return;
        };
        let origin = first / NANOS_PER_SECOND * NANOS_PER_SECOND;
        for time in self.times.iter_mut().filter(|time| **time != NO_TIME) {
            *time -= origin;
        }
    }

    pub(super) fn bytes(&self) -> usize {
        size_of_val(&*self.indices)
            + size_of_val(&*self.times)
            + size_of_val(&*self.lines)
            + size_of_val(&*self.process_numbers)
            + size_of_val(&*self.processes)
    }

    #[inline]
    pub(crate) fn index(&self, position: u32) -> u64 {
        self.indices.get(position as usize).copied().unwrap_or(position.into())
    }

    /// Returns the nanoseconds since the start of the history. A position past the end has no time.
    #[inline]
    pub fn time(&self, position: u32) -> Option<u64> {
        self.times.get(position as usize).copied().filter(|time| *time != NO_TIME)
    }

    #[inline]
    pub(crate) fn line(&self, position: u32) -> u32 {
        self.lines[position as usize]
    }

    #[inline]
    pub(crate) fn process(&self, position: u32) -> &Process {
        &self.processes[self.process_numbers[position as usize] as usize]
    }

    /// Formats the time of an event, or its line if it has no time.
    pub(crate) fn moment(&self, position: u32) -> String {
        match (self.time(position), self.line(position)) {
            (Some(time), _) => format_seconds(time),
            (None, 0) => format!("record {}", self.index(position) + 1),
            (None, line) => format!("line {line}"),
        }
    }

    /// Capitalizes a sentence, unless it starts with the name that the history gives to a process.
    pub fn sentence(&self, text: &str) -> String {
        let is_named = |process: &Process| match process {
            Process::Named(name) => text.strip_prefix(&**name).is_some_and(|rest| rest.starts_with(' ')),
            _ => false,
        };
        if self.processes.iter().any(is_named) { text.to_owned() } else { capitalized(text) }
    }
}
