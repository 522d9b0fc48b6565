//! A model of one's own in any language: a program that says what an operation makes of a state.
//!
//! The program reads questions from standard input and writes answers to standard output, one JSON value a line, and ends
//! when its input does. It must write each answer at once (flush), and answer equal questions alike: answers are remembered.
//! `harness/models/stack.py` is an example to copy.
//!
//! **The first question** asks for the object before any operation. A state is any JSON value that says all that matters:
//!
//! ```text
//! {"initial":true}
//! {"initial":[]}
//! ```
//!
//! **All others** give one state and several operations. The answer has for each operation, which is taken by itself and not
//! after the others, the list of all states that are possible after it. The list is empty (`null` and `"impossible"` say the
//! same) if the operation can't have returned what it did:
//!
//! ```text
//! {"state":[1],"operations":[{"process":0,"f":"push","value":2,"ok":true,"result":2},{"process":1,"f":"pop","value":null,"ok":true,"result":7}]}
//! [[[1,2]],[]]
//! ```
//!
//! | field of an operation | |
//! |---|---|
//! | `process` | who did it: a number, a name, or `null` |
//! | `f` | what was done |
//! | `key` | the key, only where the history has keys: each key is an object of its own |
//! | `value` | what was asked for: the value of the invocation |
//! | `ok` | whether it is known how it ended; if not, it may have returned anything |
//! | `result` | what it returned: the value of the completion; only if `ok` |
//!
//! Keywords of EDN are strings, sets are arrays. Operations that certainly failed are not asked for.
//!
//! The history is judged for linearizability by [`hearsay_checkers::model`]. A program that ends, is silent for too long,
//! answers anything else, or answers equal questions differently is named with the question, and the verdict is `unknown`.
//! It ends with the check: its process group is killed, also when this process is.

mod answers;
mod process;

use std::time::Duration;

use hearsay_checkers::model::{AnyOf, judge_model};
use hearsay_checkers::{Case, CheckOptions, Judgement, Verdict};

use answers::ProgramModel;
use process::Talk;

/// What verdicts call the model.
pub const NAME: &str = "model-program";

/// How long a program may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProgramLimits {
    /// For one answer.
    pub answer_ms_max: u64,
}

impl Default for ProgramLimits {
    fn default() -> ProgramLimits {
        ProgramLimits { answer_ms_max: 10_000 }
    }
}

/// Judges the recording of a case by a program. The command is split into words as a shell does it, and no shell is started.
/// What is wrong with the program while it answers makes the verdict `unknown`.
///
/// # Errors
/// The command can't be split or started: why, and the mend.
pub fn judge_by_program(
    command: &str,
    case: &Case,
    options: &CheckOptions,
    limits: ProgramLimits,
) -> Result<Verdict, String> {
    let words = shlex::split(command).ok_or_else(|| {
        format!("the model program command `{command}` has an unclosed quote\nhelp: add the closing quote")
    })?;
    let Some((program, arguments)) = words.split_first() else {
        return Err("the model program command is empty\nhelp: give a command, such as 'python3 stack.py'".to_owned());
    };
    let talk = Talk::start(program, arguments).map_err(|error| {
        format!(
            "cannot start the model program `{program}`: {error}\n\
             help: give a command that exists, such as 'python3 stack.py'"
        )
    })?;
    let patience = Duration::from_millis(limits.answer_ms_max);
    let model = match ProgramModel::new(command, talk, case, options.budget.clone(), patience) {
        Ok(model) => AnyOf(model),
        Err(failure) => return Ok(unknown(failure)),
    };
    let mut verdict = judge_model(NAME, &model, case, options);
    if let Err(failure) = model.0.ask_again() {
        return Ok(unknown(failure));
    }
    verdict.assumptions.push(format!("`{command}` defines the semantics of each operation."));
    if let Some(words) = model.0.last_words() {
        verdict.assumptions.push(format!("The model program wrote to standard error: {words}"));
    }
    Ok(verdict)
}

fn unknown(reason: String) -> Verdict {
    Verdict {
        checker: NAME.to_owned(),
        judgement: Judgement::Unknown,
        liveness: false,
        explanation: vec![reason],
        operations: Vec::new(),
        violations: 0,
        evidence: std::collections::BTreeMap::new(),
        kinds: Vec::new(),
        assumptions: Vec::new(),
    }
}
