//! What a model program answers, remembered: each question is asked once.
//!
//! A question takes as long as the way to the program and back, whatever it asks. So when the search lacks one step, the same
//! state is asked for all operations that overlap that one, too: those are what the search tries next.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hearsay_checkers::export::json;
use hearsay_checkers::model::{Call, NondeterministicModel};
use hearsay_checkers::record::Process;
use hearsay_checkers::{Budget, Case, Outcome};
use serde_json::Value;

use super::process::{Silence, Talk};

/// Operations asked for at once, beside the one that is needed.
const BESIDE_MAX: usize = 24;
/// Indeterminate operations that later ones are taken to overlap.
const OPEN_MAX: usize = 8;
/// Questions asked twice, to see whether the answers are the same.
const AGAIN_MAX: usize = 50;
/// What is shown of a question or answer, in characters.
const SHOWN_MAX: usize = 160;

/// A program as a model; its states are numbers.
#[derive(Debug)]
pub(super) struct ProgramModel {
    command: String,
    budget: Budget,
    patience: Duration,
    initial: u32,
    known: Mutex<Known>,
}

#[derive(Debug)]
struct Known {
    talk: Talk,
    questions: u64,
    /// As JSON.
    states: Vec<Box<str>>,
    numbers: HashMap<Box<str>, u32>,
    /// As JSON.
    calls: Vec<Box<str>>,
    call_numbers: HashMap<Call, u32>,
    /// Of each call those that overlap it.
    beside: Vec<Vec<u32>>,
    after: HashMap<(u32, u32), Box<[u32]>>,
    /// Steps in the order in which they were asked for.
    asked: Vec<(u32, u32)>,
    bytes: u64,
    failure: Option<String>,
}

impl ProgramModel {
    /// Asks for the initial state.
    ///
    /// # Errors
    /// The program gave none: why.
    pub(super) fn new(
        command: &str,
        talk: Talk,
        case: &Case,
        budget: Budget,
        patience: Duration,
    ) -> Result<ProgramModel, String> {
        let known = Known {
            talk,
            questions: 0,
            states: Vec::new(),
            numbers: HashMap::new(),
            calls: Vec::new(),
            call_numbers: HashMap::new(),
            beside: Vec::new(),
            after: HashMap::new(),
            asked: Vec::new(),
            bytes: 0,
            failure: None,
        };
        let mut model =
            ProgramModel { command: command.to_owned(), budget, patience, initial: 0, known: Mutex::new(known) };
        let initial = {
            let mut known = model.known();
            known.look_at(case);
            model.ask_initial(&mut known)?
        };
        model.initial = initial;
        Ok(model)
    }

    /// Asks some questions a second time.
    ///
    /// # Errors
    /// An answer differs.
    pub(super) fn ask_again(&self) -> Result<(), String> {
        let known = &mut *self.known();
        if known.failure.is_some() || self.budget.is_over() {
            return Ok(());
        }
        let initial = self.ask_initial(known)?;
        let mut differs = initial != self.initial;
        let mut question = r#"{"initial":true}"#.to_owned();
        let every = known.asked.len().div_ceil(AGAIN_MAX).max(1);
        // Backwards, so that what the program keeps between questions shows.
        let again: Vec<(u32, u32)> = known.asked.iter().rev().step_by(every).copied().collect();
        for step in again {
            if differs || self.budget.is_over() {
                break;
            }
            question = known.question(step.0, &[step.1]);
            let after = self.ask_steps(known, step.0, &[step.1])?;
            differs = after[0] != known.after[&step];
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

    /// The last line that it wrote to standard error.
    pub(super) fn last_words(&self) -> Option<String> {
        self.known().talk.last_words()
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn ask_initial(&self, known: &mut Known) -> Result<u32, String> {
        let question = r#"{"initial":true}"#;
        let answer = self.ask(known, question)?;
        let state = match serde_json::from_str::<Value>(&answer) {
            Ok(Value::Object(mut fields)) => fields.remove("initial"),
            _ => None,
        };
        let expected = r#"an object with the initial state, such as {"initial":[]}"#;
        let state = state.ok_or_else(|| self.rubbish(known, question, &answer, expected))?;
        Ok(known.number(&state))
    }

    /// All states after each of the calls.
    fn ask_steps(&self, known: &mut Known, state: u32, calls: &[u32]) -> Result<Vec<Box<[u32]>>, String> {
        let question = known.question(state, calls);
        let answer = self.ask(known, &question)?;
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
            return Err(self.rubbish(known, &question, &answer, &expected));
        };
        let numbers = lists.into_iter().map(|states| {
            let mut numbers: Vec<u32> = states.iter().map(|state| known.number(state)).collect();
            numbers.sort_unstable();
            numbers.dedup();
            numbers.into_boxed_slice()
        });
        Ok(numbers.collect())
    }

    fn ask(&self, known: &mut Known, question: &str) -> Result<String, String> {
        known.questions += 1;
        known.talk.ask(question, self.patience, || self.budget.is_over()).map_err(|silence| {
            if let Silence::Over = silence {
                return silence.to_string();
            }
            let mend = match silence {
                Silence::Hangs(_) => "Make it respond to each line with one line, and flush its output",
                _ => "To debug it, run it manually with that line as input",
            };
            let words =
                known.talk.last_words().map(|words| format!(" The last line of its standard error was: {words}."));
            format!(
                "The model program `{}` {silence} on request {}, {}.{} {mend}.",
                self.command,
                known.questions,
                shown(question),
                words.unwrap_or_default()
            )
        })
    }

    fn rubbish(&self, known: &Known, question: &str, answer: &str, expected: &str) -> String {
        format!(
            "The model program `{}` returned the invalid response {} to request {}, {}. It must respond \
             with {expected}.",
            self.command,
            shown(answer),
            known.questions,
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
        let known = &mut *self.known();
        let number = known.number_of(call);
        if let Some(after) = known.after.get(&(*state, number)) {
            return after.to_vec();
        }
        if known.failure.is_some() {
            return Vec::new();
        }
        let beside = known.beside[number as usize].iter().copied();
        let unknown = beside.filter(|other| *other != number && !known.after.contains_key(&(*state, *other)));
        let calls: Vec<u32> = std::iter::once(number).chain(unknown).collect();
        match self.ask_steps(known, *state, &calls) {
            Ok(lists) => {
                let first = lists[0].to_vec();
                for (call, after) in calls.into_iter().zip(lists) {
                    known.bytes += 64 + 4 * after.len() as u64;
                    known.asked.push((*state, call));
                    known.after.insert((*state, call), after);
                }
                if known.bytes > self.budget.memory_bytes_max {
                    let megabytes = self.budget.memory_bytes_max >> 20;
                    known.failure = Some(format!("The check exceeded its memory limit of {megabytes} MB."));
                }
                first
            }
            Err(failure) => {
                known.failure = Some(failure);
                Vec::new()
            }
        }
    }

    fn failure(&self) -> Option<String> {
        self.known().failure.clone()
    }
}

impl Known {
    /// Learns which operations overlap.
    fn look_at(&mut self, case: &Case) {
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
                    let beside = &mut self.beside[one as usize];
                    if beside.len() < BESIDE_MAX && !beside.contains(&other) {
                        beside.push(other);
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
        self.beside.push(Vec::new());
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
