//! Adapts a model program to the model trait, and caches its responses. A model program is a child
//! process that computes the state transitions of a data type for the linearizability search.
//!
//! A call is one operation of the history. A step is a (state, call) pair, and its result is the
//! list of possible next states. The cost of a request is dominated by the round trip. When the
//! search needs a step that is not cached, the request therefore also includes the concurrent
//! calls, which the search will try next.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hearsay_checkers::export::json;
use hearsay_checkers::model::{Call, NondeterministicModel};
use hearsay_checkers::record::Process;
use hearsay_checkers::{Budget, Case, Outcome};
use hearsay_support::sizes::format_size;
use serde_json::Value;

use super::process::{ModelProcess, RequestError};

/// The maximum number of overlapping operations added to a request.
const OVERLAPPING_MAX: usize = 24;
/// The maximum number of indeterminate operations that count as overlapping later operations.
const INDETERMINATE_MAX: usize = 8;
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

/// The program's process and all of its responses. States and calls are identified by index.
#[derive(Debug)]
struct Cache {
    child_process: ModelProcess,
    request_count: u64,
    /// The JSON text of each state.
    states: Vec<Box<str>>,
    numbers: HashMap<Box<str>, u32>,
    /// The JSON text of each call.
    calls: Vec<Box<str>>,
    call_numbers: HashMap<Call, u32>,
    /// For each call, the calls that overlap it.
    overlapping: Vec<Vec<u32>>,
    /// The possible next states of each (state, call) pair.
    next_states: HashMap<(u32, u32), Box<[u32]>>,
    /// Steps in the order in which they were asked for.
    requested_steps: Vec<(u32, u32)>,
    /// The estimated memory use of the cache.
    bytes: u64,
    /// The first error. No further requests are sent after it.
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
            request_count: 0,
            states: Vec::new(),
            numbers: HashMap::new(),
            calls: Vec::new(),
            call_numbers: HashMap::new(),
            overlapping: Vec::new(),
            next_states: HashMap::new(),
            requested_steps: Vec::new(),
            bytes: 0,
            failure: None,
        };
        let mut model =
            ProgramModel { command: command.to_owned(), budget, timeout, initial: 0, cache: Mutex::new(cache) };

        let initial = {
            let mut cache = model.cache();
            cache.record_overlaps(case);
            model.request_initial_state(&mut cache)?
        };
        model.initial = initial;
        Ok(model)
    }

    /// Repeats a sample of the requests to check that the program is deterministic.
    ///
    /// # Errors
    /// Returns an error if a response differs.
    pub(super) fn verify_deterministic(&self) -> Result<(), String> {
        let cache = &mut *self.cache();
        if cache.failure.is_some() || self.budget.is_over() {
            return Ok(());
        }
        let initial = self.request_initial_state(cache)?;
        let mut differs = initial != self.initial;
        let mut request = r#"{"initial":true}"#.to_owned();
        let stride = cache.requested_steps.len().div_ceil(REPEATED_MAX).max(1);
        // Reverse the order to expose state that the program keeps between requests.
        let repeated_steps: Vec<(u32, u32)> = cache.requested_steps.iter().rev().step_by(stride).copied().collect();
        for step in repeated_steps {
            if differs || self.budget.is_over() {
                break;
            }
            request = cache.request(step.0, &[step.1]);
            let next_states = self.request_steps(cache, step.0, &[step.1])?;
            differs = next_states[0] != cache.next_states[&step];
        }
        if differs {
            return Err(format!(
                "The model program `{}` gave two different responses to the same request, {}. Make each \
                 response depend only on the request, and do not modify states in place.",
                self.command,
                quote_truncated(&request)
            ));
        }
        Ok(())
    }

    /// Sends each operation of the case in the initial state, one request at a time.
    ///
    /// # Errors
    /// Returns the first failure or invalid response.
    pub(super) fn try_each_call(&self) -> Result<(), String> {
        let cache = &mut *self.cache();
        let calls = (0..).take(cache.calls.len());
        calls.into_iter().try_for_each(|call| self.request_steps(cache, self.initial, &[call]).map(drop))
    }

    /// Returns the last line of the program's standard error.
    pub(super) fn stderr_tail(&self) -> Option<String> {
        self.cache().child_process.stderr_tail()
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn request_initial_state(&self, cache: &mut Cache) -> Result<u32, String> {
        let request = r#"{"initial":true}"#;
        let response = self.ask(cache, request)?;
        let state = match serde_json::from_str::<Value>(&response) {
            Ok(Value::Object(mut fields)) => fields.remove("initial"),
            _ => None,
        };
        let expected = r#"an object with the initial state, such as {"initial":[]}"#;
        let state = state.ok_or_else(|| self.invalid_response(cache, request, &response, expected))?;
        Ok(cache.number(&state))
    }

    /// Requests the possible next states for each call.
    fn request_steps(&self, cache: &mut Cache, state: u32, calls: &[u32]) -> Result<Vec<Box<[u32]>>, String> {
        let request = cache.request(state, calls);
        let response = self.ask(cache, &request)?;

        let states_after = |value: Value| match value {
            Value::Null => Some(Vec::new()),
            Value::String(word) if word == "impossible" => Some(Vec::new()),
            Value::Array(states) => Some(states),
            _ => None,
        };
        let lists = match serde_json::from_str::<Value>(&response) {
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
            return Err(self.invalid_response(cache, &request, &response, &expected));
        };

        let numbers = lists.into_iter().map(|states| {
            let mut numbers: Vec<u32> = states.iter().map(|state| cache.number(state)).collect();
            numbers.sort_unstable();
            numbers.dedup();
            numbers.into_boxed_slice()
        });
        Ok(numbers.collect())
    }

    /// Sends one request. A failure is converted to an explanation for the verdict.
    fn ask(&self, cache: &mut Cache, request: &str) -> Result<String, String> {
        cache.request_count += 1;
        cache.child_process.ask(request, self.timeout, || self.budget.is_over()).map_err(|request_error| {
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
                cache.request_count,
                quote_truncated(request),
                stderr_line.unwrap_or_default()
            )
        })
    }

    fn invalid_response(&self, cache: &Cache, request: &str, response: &str, expected: &str) -> String {
        format!(
            "The model program `{}` returned the invalid response {} to request {}, {}. It must respond \
             with {expected}.",
            self.command,
            quote_truncated(response),
            cache.request_count,
            quote_truncated(request)
        )
    }
}

impl NondeterministicModel for ProgramModel {
    type State = u32;

    fn initial(&self) -> Vec<u32> {
        vec![self.initial]
    }

    /// Returns the states that are possible after `call`, from the cache or from the program.
    fn step(&self, state: &u32, call: &Call) -> Vec<u32> {
        let cache = &mut *self.cache();
        let number = cache.intern_call(call);
        if let Some(next_states) = cache.next_states.get(&(*state, number)) {
            return next_states.to_vec();
        }
        if cache.failure.is_some() {
            return Vec::new();
        }

        let overlapping = cache.overlapping[number as usize].iter().copied();
        let unknown =
            overlapping.filter(|other| *other != number && !cache.next_states.contains_key(&(*state, *other)));
        let calls: Vec<u32> = std::iter::once(number).chain(unknown).collect();
        match self.request_steps(cache, *state, &calls) {
            Ok(lists) => {
                let first = lists[0].to_vec();
                for (call, next_states) in calls.into_iter().zip(lists) {
                    cache.bytes += 64 + 4 * next_states.len() as u64;
                    cache.requested_steps.push((*state, call));
                    cache.next_states.insert((*state, call), next_states);
                }
                if cache.bytes > self.budget.memory_bytes_max {
                    let limit = format_size(self.budget.memory_bytes_max);
                    cache.failure = Some(format!("The check exceeded its memory limit of {limit}."));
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
            let number = self.intern_call(&call);
            open.retain(|(ended, ..)| ended.is_none_or(|ended| ended >= operation.began));
            if open.iter().filter(|(ended, ..)| ended.is_none()).count() > INDETERMINATE_MAX {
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

    fn intern_call(&mut self, call: &Call) -> u32 {
        if let Some(number) = self.call_numbers.get(call) {
            return *number;
        }
        let number = self.calls.len() as u32;
        self.call_numbers.insert(call.clone(), number);
        self.calls.push(call_as_json(call).into());
        self.overlapping.push(Vec::new());
        number
    }

    /// Returns the index of a state, which is added if it is new.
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

    fn request(&self, state: u32, calls: &[u32]) -> String {
        let calls: Vec<&str> = calls.iter().map(|call| &*self.calls[*call as usize]).collect();
        format!(r#"{{"state":{},"operations":[{}]}}"#, self.states[state as usize], calls.join(","))
    }
}

/// Serializes a call in the format of the protocol.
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

fn quote_truncated(text: &str) -> String {
    let mut letters = text.chars();
    let begin: String = letters.by_ref().take(SHOWN_MAX).collect();
    if letters.next().is_some() { format!("`{begin}...`") } else { format!("`{begin}`") }
}
