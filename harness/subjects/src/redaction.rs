//! Removes the client's password from everything that a run reports.
//!
//! A plan never contains the password, but a server can repeat it in an error or in its log. Errors
//! are redacted before they enter the history. The outcome and the logs are redacted when the nodes
//! have stopped, before any report is written.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::Path;

use hearsay_engine::RunOutcome;
use hearsay_engine::report::ProblemKind;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::Plan;
use hearsay_plan::subject::Password;
use serde_json::Value;

use crate::Trouble;

fn password_of(plan: &Plan) -> Option<Password> {
    plan.subject.as_ref()?.password().ok()?
}

/// Awaits a run, then redacts its outcome, its logs and the evidence of its faults.
pub(crate) async fn redacted_run(
    plan: &Plan,
    directory: &RunDirectory,
    run: impl Future<Output = RunOutcome>,
) -> RunOutcome {
    let password = password_of(plan);
    let mut outcome = run.await;
    let Some(password) = password else { return outcome };
    if let Err(error) = redact_files(directory, &password) {
        outcome.problem(ProblemKind::Harness, format!("could not remove the password from the logs: {error}"));
    }
    let problems = outcome.problems.iter_mut().map(|problem| &mut problem.message);
    let evidence = outcome.faults.iter_mut().flat_map(|fault| [&mut fault.bit_evidence, &mut fault.heal_evidence]);
    let versions = outcome.versions.iter_mut().map(|span| &mut span.version);
    for text in problems.chain(evidence).chain(versions).chain(&mut outcome.notes).chain(&mut outcome.pending) {
        *text = password.redact(text);
    }
    outcome
}

/// Redacts the error of `hearsay subject check`.
pub(crate) fn redacted_trouble(plan: &Plan, trouble: Trouble) -> Trouble {
    let Some(password) = password_of(plan) else { return trouble };
    Trouble { message: password.redact(&trouble.message), log: password.redact(&trouble.log), ..trouble }
}

fn redact_files(directory: &RunDirectory, password: &Password) -> io::Result<()> {
    for log in fs::read_dir(directory.logs())?.collect::<io::Result<Vec<_>>>()? {
        rewrite_lines(&log.path(), |line| password.redact(line))?;
    }
    rewrite_lines(&directory.faults(), |line| match serde_json::from_str::<Value>(line) {
        Ok(mut record) if password.redact(line) != line => {
            redact_evidence(&mut record, false, password);
            format!("{record}\n")
        }
        _ => line.to_owned(),
    })
}

/// Redacts the free text in a fault record. Other strings are names, which must stay readable even
/// if a short password happens to occur in them.
fn redact_evidence(value: &mut Value, is_text: bool, password: &Password) {
    match value {
        Value::String(text) if is_text => *text = password.redact(text),
        Value::Array(items) => items.iter_mut().for_each(|item| redact_evidence(item, is_text, password)),
        Value::Object(fields) => fields.iter_mut().for_each(|(name, field)| {
            redact_evidence(field, matches!(name.as_str(), "sentences" | "left_out" | "text"), password);
        }),
        _ => {}
    }
}

/// Replaces a file, if it exists, with the result of editing each of its lines.
fn rewrite_lines(path: &Path, edit: impl Fn(&str) -> String) -> io::Result<()> {
    if !path.is_file() {
        return Ok(());
    }
    let temporary = path.with_extension("redacting");
    let (mut reader, mut writer) = (BufReader::new(File::open(path)?), BufWriter::new(File::create(&temporary)?));
    let mut line = Vec::new();
    while reader.read_until(b'\n', &mut line)? != 0 {
        writer.write_all(edit(&String::from_utf8_lossy(&line)).as_bytes())?;
        line.clear();
    }
    writer.flush()?;
    fs::rename(temporary, path)
}
