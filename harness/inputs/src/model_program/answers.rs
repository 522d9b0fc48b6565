//! Adapts a model program to the model trait and caches its responses.
//!
//! The cost of a request is dominated by the round trip. When the search needs an unknown step, the
//! request therefore also includes the overlapping operations, which the search will try next.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hearsay_checkers::export::json;
use hearsay_checkers::model::{Call, NondeterministicModel};
use hearsay_checkers::record::Process;
use hearsay_checkers::{Budget, Case, Outcome};
use serde_json::Value;

use super::process::{ModelProcess, RequestError};

/// The maximum number of overlapping operations added to a request.
const OVERLAPPING_MAX: usize = 24;
/// The maximum number of indeterminate operations that count as overlapping later operations.
const OPEN_MAX: usize = 8;
/// The maximum number of requests that are repeated to check that the program is deterministic.
const REPEATED_MAX: usize = 50;
/// The maximum number of characters shown of a request or response.
const SHOWN_MAX: usize = 160;

/// A model backed by a program. States are interned as numbers.
#[derive(Debug)]
pub(super) struct ProgramModel {
    command: String,
    budget: Budget,
    timeout: Duration,
    initial: u32,
    cache: Mutex<Cache>,
}

#[derive(Debug)]
struct Cache {
    child_process: ModelProcess,
    questions: u64,
    /// The JSON text of each state.
    states: Vec<Box<str>>,
    numbers: HashMap<Box<str>, u32>,
    /// The JSON text of each call.
    calls: Vec<Box<str>>,
    call_numbers: HashMap<Call, u32>,
    /// For each call, the calls that overlap it.
    overlapping: Vec<Vec<u32>>,
    after: HashMap<(u32, u32), Box<[u32]>>,
    /// Steps in the order in which they were asked for.
    asked: Vec<(u32, u32)>,
    bytes: u64,
    failure: Option<String>,
}

impl ProgramModel {
    /// Creates the model and requests the initial state.
    ///
    /// # Errors
    /// Returns an error if the program does not provide one.
    pub(super) fn new(
        command: &str,
        child_process: ModelProcess,
        case: &Case,
        budget: Budget,
        timeout: Duration,
    ) -> Result<ProgramModel, String> {
        let cache = Cache {
            child_process,
            questions: 0,
            states: Vec::new(),
            numbers: HashMap::new(),
            calls: Vec::new(),
            call_numbers: HashMap::new(),
            overlapping: Vec::new(),
            after: HashMap::new(),
            asked: Vec::new(),
            bytes: 0,
            failure: None,
        };
        let mut model =
            ProgramModel { command: command.to_owned(), budget, timeout, initial: 0, cache: Mutex::new(cache) };
        let initial = {
            let mut cache = model.cache();
            cache.record_overlaps(case);
            model.ask_initial(&mut cache)?
        };
        model.initial = initial;
        Ok(model)
    }

    /// Repeats a sample of the requests to check that the program is deterministic.
    ///
    /// # Errors
    /// Returns an error if a response differs.
    pub(super) fn ask_again(&self) -> Result<(), String> {
        let cache = &mut *self.cache();
        if cache.failure.is_some() || self.budget.is_over() {
            return Ok(());
        }
        let initial = self.ask_initial(cache)?;
        let mut differs = initial != self.initial;
        let mut question = r#"{"initial":true}"#.to_owned();
        let every = cache.asked.len().div_ceil(REPEATED_MAX).max(1);
        // Reverse the order to expose state that the program keeps between requests.
        let again: Vec<(u32, u32)> = cache.asked.iter().rev().step_by(every).copied().collect();
        for step in again {
            if differs || self.budget.is_over() {
                break;
            }
            question = cache.question(step.0, &[step.1]);
            let after = self.ask_steps(cache, step.0, &[step.1])?;
            differs = after[0] != cache.after[&step];
        }
        if differs {
            return Err(format!(
                "The model program `{}` gave two different responses to the same request, {}. Make each \
                 response depend only on the request, and do not modify states in place.",
                self.command,
                shown(&question)
            ));
        }
        Ok(())
    }

    /// Returns the last line of the program's standard error.
    pub(super) fn stderr_tail(&self) -> Option<String> {
        self.cache().child_process.stderr_tail()
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn ask_initial(&self, cache: &mut Cache) -> Result<u32, String> {
        let question = r#"{"initial":true}"#;
        let answer = self.ask(cache, question)?;
        let state = match serde_json::from_str::<Value>(&answer) {
            Ok(Value::Object(mut fields)) => fields.remove("initial"),
            _ => None,
        };
        let expected = r#"an object with the initial state, such as {"initial":[]}"#;
        let state = state.ok_or_else(|| self.invalid_response(cache, question, &answer, expected))?;
        Ok(cache.number(&state))
    }

    /// Requests the possible next states for each call.
    fn ask_steps(&self, cache: &mut Cache, state: u32, calls: &[u32]) -> Result<Vec<Box<[u32]>>, String> {
        let question = cache.question(state, calls);
        let answer = self.ask(cache, &question)?;
        let states_after = |value: Value| match value {
            Value::Null => Some(Vec::new()),
            Value::String(word) if word == "impossible" => Some(Vec::new()),
            Value::Array(states) => Some(states),
            _ => None,
        };
        let lists = match serde_json::from_str::<Value>(&answer) {
            Ok(Value::Array(lists)) if lists.len() == calls.len() => {
                lists.into_iter().map(states_after).collect::<Option<Vec<_>>>()
            }
            _ => None,
        };
        let Some(lists) = lists else {
            let lists = if calls.len() == 1 {
                "a list of 1 list".to_owned()
            } else {
                format!("a list of {} lists", calls.len())
            };
            let expected = format!("{lists}: for each operation, the states that are possible after it");
            return Err(self.invalid_response(cache, &question, &answer, &expected));
        };
        let numbers = lists.into_iter().map(|states| {
            let mut numbers: Vec<u32> = states.iter().map(|state| cache.number(state)).collect();
            numbers.sort_unstable();
            numbers.dedup();
            numbers.into_boxed_slice()
        });
        Ok(numbers.collect())
    }

    fn ask(&self, cache: &mut Cache, question: &str) -> Result<String, String> {
        cache.questions += 1;
        cache.child_process.ask(question, self.timeout, || self.budget.is_over()).map_err(|request_error| {
            if let RequestError::Over = request_error {
                return request_error.to_string();
            }
            let help = match request_error {
                RequestError::Hangs(_) => "Make it respond to each line with one line, and flush its output",
                _ => "To debug it, run it manually with that line as input",
            };
            let stderr_line = cache
                .child_process
                .stderr_tail()
                .map(|stderr_line| format!(" The last line of its standard error was: {stderr_line}."));
            format!(
                "The model program `{}` {request_error} on request {}, {}.{} {help}.",
                self.command,
                cache.questions,
                shown(question),
                stderr_line.unwrap_or_default()
            )
        })
    }

    fn invalid_response(&self, cache: &Cache, question: &str, answer: &str, expected: &str) -> String {
        format!(
            "The model program `{}` returned the invalid response {} to request {}, {}. It must respond \
             with {expected}.",
            self.command,
            shown(answer),
            cache.questions,
            shown(question)
        )
    }
}

impl NondeterministicModel for ProgramModel {
    type State = u32;

    fn initial(&self) -> Vec<u32> {
        vec![self.initial]
    }

    fn step(&self, state: &u32, call: &Call) -> Vec<u32> {
        let cache = &mut *self.cache();
        let number = cache.number_of(call);
        if let Some(after) = cache.after.get(&(*state, number)) {
            return after.to_vec();
        }
        if cache.failure.is_some() {
            return Vec::new();
        }
        let overlapping = cache.overlapping[number as usize].iter().copied();
        let unknown = overlapping.filter(|other| *other != number && !cache.after.contains_key(&(*state, *other)));
        let calls: Vec<u32> = std::iter::once(number).chain(unknown).collect();
        match self.ask_steps(cache, *state, &calls) {
            Ok(lists) => {
                let first = lists[0].to_vec();
                for (call, after) in calls.into_iter().zip(lists) {
                    cache.bytes += 64 + 4 * after.len() as u64;
                    cache.asked.push((*state, call));
                    cache.after.insert((*state, call), after);
                }
                if cache.bytes > self.budget.memory_bytes_max {
                    let megabytes = self.budget.memory_bytes_max >> 20;
                    cache.failure = Some(format!("The check exceeded its memory limit of {megabytes} MB."));
                }
                first
            }
            Err(failure) => {
                cache.failure = Some(failure);
                Vec::new()
            }
        }
    }

    fn failure(&self) -> Option<String> {
        self.cache().failure.clone()
    }
}

impl Cache {
    /// Records which operations overlap.
    fn record_overlaps(&mut self, case: &Case) {
        let Some(Ok(operations)) = case.recording.as_ref().map(|recording| recording.operations()) else { return };
        let mut open: Vec<(Option<u32>, u32, Call)> = Vec::new();
        for operation in operations.all.iter().filter(|operation| operation.outcome != Outcome::Fail) {
            let call = Call::of(operation);
            let number = self.number_of(&call);
            open.retain(|(ended, ..)| ended.is_none_or(|ended| ended >= operation.began));
            if open.iter().filter(|(ended, ..)| ended.is_none()).count() > OPEN_MAX {
                let oldest = open
                    .iter()
                    .position(|(ended, ..)| ended.is_none())
                    .expect("an indeterminate operation was just counted");
                open.remove(oldest);
            }
            for (_, other, _) in open.iter().filter(|(.., other)| other.key == call.key) {
                for (one, other) in [(number, *other), (*other, number)] {
                    let overlapping = &mut self.overlapping[one as usize];
                    if overlapping.len() < OVERLAPPING_MAX && !overlapping.contains(&other) {
                        overlapping.push(other);
                    }
                }
            }
            open.push((operation.ended, number, call));
        }
    }

    fn number_of(&mut self, call: &Call) -> u32 {
        if let Some(number) = self.call_numbers.get(call) {
            return *number;
        }
        let number = self.calls.len() as u32;
        self.call_numbers.insert(call.clone(), number);
        self.calls.push(call_as_json(call).into());
        self.overlapping.push(Vec::new());
        number
    }

    fn number(&mut self, state: &Value) -> u32 {
        let text = state.to_string().into_boxed_str();
        if let Some(number) = self.numbers.get(&text) {
            return *number;
        }
        let number = self.states.len() as u32;
        self.bytes += 2 * text.len() as u64 + 64;
        self.states.push(text.clone());
        self.numbers.insert(text, number);
        number
    }

    fn question(&self, state: u32, calls: &[u32]) -> String {
        let calls: Vec<&str> = calls.iter().map(|call| &*self.calls[*call as usize]).collect();
        format!(r#"{{"state":{},"operations":[{}]}}"#, self.states[state as usize], calls.join(","))
    }
}

fn call_as_json(call: &Call) -> String {
    let process = match &call.process {
        Process::Client(number) => number.to_string(),
        Process::Named(name) => Value::from(&**name).to_string(),
        Process::Unnamed => "null".to_owned(),
    };
    let key = call.key.as_ref().map_or_else(String::new, |key| format!(r#","key":{}"#, json(key)));
    let result = call.result.as_ref().map_or_else(String::new, |result| format!(r#","result":{}"#, json(result)));
    format!(
        r#"{{"process":{process},"f":{}{key},"value":{},"ok":{}{result}}}"#,
        Value::from(&*call.f),
        json(&call.argument),
        call.result.is_some()
    )
}

fn shown(text: &str) -> String {
    let mut letters = text.chars();
    let begin: String = letters.by_ref().take(SHOWN_MAX).collect();
    if letters.next().is_some() { format!("`{begin}...`") } else { format!("`{begin}`") }
}
