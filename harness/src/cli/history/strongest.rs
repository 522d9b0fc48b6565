//! `hearsay check --strongest`, which finds the strongest consistency models that a history
//! satisfies, and the diagrams of `--svg`. The lattice is the set of models ordered by strength.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use hearsay_checkers::{Case, CheckOptions, Judgement, Verdict, strongest, verdicts_svg};
use hearsay_engine::exit::Outcome;
use serde::Serialize;

use super::check::{CheckArgs, Files};
use super::progress::Progress;
use crate::cli::output::{print, print_json, report_usage_error};

/// The result, as `--json` prints it.
#[derive(Debug, Serialize)]
struct JsonOutput {
    strongest: Vec<&'static str>,
    weakest_broken: Vec<&'static str>,
    models: BTreeMap<&'static str, Judgement>,
    exit_code: u8,
}

/// Checks every register model or isolation level, and prints the strongest that hold and the
/// weakest that are violated. The exit code is 2 if every verdict is `unknown`, and 0 otherwise.
pub(super) fn check(
    title: &str,
    notes: &[String],
    case: &Case,
    files: Option<Files<'_>>,
    args: &CheckArgs,
    progress: Progress,
) -> ExitCode {
    let mut lattice = strongest(case, &progress.observe(args).models.options());
    args.apply_run_evidence(files, &mut lattice.verdicts(), Some(&mut lattice));
    drop(progress);
    if let Some(path) = &args.models.svg
        && let Err(error) = write(path, &lattice.to_svg())
    {
        return report_usage_error(&error);
    }
    let undecided = lattice.standings.iter().all(|standing| standing.judgement == Judgement::Unknown);
    let outcome = if undecided { Outcome::Unknown } else { Outcome::AsExpected };
    if args.json {
        let models = lattice.standings.iter().map(|standing| (standing.model, standing.judgement)).collect();
        let strongest = lattice.strongest();
        let weakest_broken = lattice.weakest_broken();
        print_json(&JsonOutput { strongest, weakest_broken, models, exit_code: outcome.exit_code() });
    } else {
        let notes: String = notes.iter().map(|note| format!("{note}\n")).collect();
        print(&format!("{title}\n{notes}\n{}\n(exit code {})\n", lattice.to_text().trim_end(), outcome.exit_code()));
    }
    ExitCode::from(outcome.exit_code())
}

/// Writes a diagram of the first violation that can be drawn, or else of the history.
pub(crate) fn draw(path: &Path, case: &Case, options: &CheckOptions, verdicts: &[Verdict]) -> Result<(), String> {
    match verdicts_svg(case, verdicts, options) {
        Some(svg) => write(path, &svg),
        None => {
            Err("cannot draw a diagram: the history has no operations to show\nhelp: run the command without --svg"
                .to_owned())
        }
    }
}

fn write(path: &Path, svg: &str) -> Result<(), String> {
    std::fs::write(path, svg).map_err(|error| {
        format!("cannot write {}: {error}\nhelp: check that the directory exists and is writable", path.display())
    })
}
