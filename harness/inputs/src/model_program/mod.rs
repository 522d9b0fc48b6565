//! Checks a history against a model program, in any language, that computes state transitions.
//!
//! The program reads requests from standard input and writes responses to standard output, one JSON
//! value per line. It exits at the end of its input. It must flush each response and must be
//! deterministic, because responses are cached.
//! `harness/models/stack.py` is an example to copy.
//!
//! **The first request** asks for the initial state. A state is any JSON value that fully describes
//! the object:
//!
//! ```text
//! {"initial":true}
//! {"initial":[]}
//! ```
//!
//! **Every other request** contains one state and several operations. The response lists, for each
//! operation on its own, all states that are possible after it. The list is empty (or `null`, or
//! `"impossible"`) if the operation cannot have returned its result:
//!
//! ```text
//! {"state":[1],"operations":[{"process":0,"f":"push","value":2,"ok":true,"result":2},{"process":1,"f":"pop","value":null,"ok":true,"result":7}]}
//! [[[1,2]],[]]
//! ```
//!
//! | field of an operation | |
//! |---|---|
//! | `process` | the client: a number, a name, or `null` |
//! | `f` | the function |
//! | `key` | the key, only where the history has keys: each key is an object of its own |
//! | `value` | the value of the invocation |
//! | `ok` | whether the result is known; if not, the operation may have returned anything |
//! | `result` | the value of the completion; present only if `ok` |
//!
//! EDN keywords become strings, and sets become arrays. Failed operations are never sent.
//!
//! [`hearsay_checkers::model`] checks the history for linearizability. If the program exits, times
//! out, or responds invalidly or inconsistently, the verdict is `unknown` and names the request.
//! The program's process group is killed when the check ends, even if this process is killed.

mod answers;
mod process;
mod workload;

pub use workload::{check_run, verify_model};

use std::time::Duration;

use hearsay_checkers::model::{AnyOf, judge_model};
use hearsay_checkers::{Case, CheckOptions, Verdict, shared_verdict};

use answers::ProgramModel;
use process::ModelProcess;

/// The name of the model in verdicts.
pub const NAME: &str = hearsay_workloads::MODEL_PROGRAM;

/// The time limits of a model program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProgramLimits {
    /// The timeout for one response, in milliseconds.
    pub answer_ms_max: u64,
}

impl Default for ProgramLimits {
    fn default() -> ProgramLimits {
        ProgramLimits { answer_ms_max: 10_000 }
    }
}

/// The reason why a model program cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    /// The command has a quote that is never closed.
    #[error("the model program command `{0}` has an unclosed quote\nhelp: add the closing quote")]
    UnclosedQuote(String),
    /// The command has no words.
    #[error("the model program command is empty\nhelp: give a command, such as 'python3 stack.py'")]
    Empty,
    /// The program of this name cannot be started.
    #[error("cannot start the model program `{0}`: {1}\nhelp: give a command that exists, such as 'python3 stack.py'")]
    Start(String, std::io::Error),
    /// The model of a custom workload fails on the workload's own operations.
    #[error("{0}\nhelp: fix the program or `workload.custom.model`; the program runs in the campaign's directory")]
    Unusable(String),
}

/// Checks a case's recording against a model program. The command is split with shell quoting
/// rules, but no shell is started. A program that misbehaves after it starts makes the verdict
/// `unknown`.
///
/// # Errors
/// Returns an error if the command cannot be parsed or started.
pub fn judge_by_program(
    command: &str,
    case: &Case,
    options: &CheckOptions,
    limits: ProgramLimits,
) -> Result<Verdict, ProgramError> {
    let argv = shlex::split(command).ok_or_else(|| ProgramError::UnclosedQuote(command.to_owned()))?;
    let Some((program, arguments)) = argv.split_first() else {
        return Err(ProgramError::Empty);
    };
    let check = |case: &Case| -> Result<Verdict, ProgramError> {
        let child_process = ModelProcess::start(program, arguments, None)
            .map_err(|error| ProgramError::Start(program.clone(), error))?;
        Ok(check_with_process(command, child_process, case, options, limits))
    };
    shared_verdict(case, check(case)?, &check)
}

/// Checks a case against a running model program. `command` names the program in messages.
fn check_with_process(
    command: &str,
    child_process: ModelProcess,
    case: &Case,
    options: &CheckOptions,
    limits: ProgramLimits,
) -> Verdict {
    let timeout = Duration::from_millis(limits.answer_ms_max);
    let model = match ProgramModel::new(command, child_process, case, options.budget.clone(), timeout) {
        Ok(model) => AnyOf(model),
        Err(failure) => return unknown(failure),
    };
    let mut verdict = judge_model(NAME, &model, case, options);
    if let Err(failure) = model.0.verify_deterministic() {
        return unknown(failure);
    }
    verdict.assumptions.push(format!("`{command}` defines the semantics of each operation."));
    if let Some(stderr_line) = model.0.stderr_tail() {
        verdict.assumptions.push(format!("The model program wrote to standard error: {stderr_line}"));
    }
    verdict
}

fn unknown(reason: String) -> Verdict {
    Verdict { explanation: vec![reason], ..Verdict::new(NAME) }
}
