//! Checks that `hearsay explore` replaces no file of the user.

use std::fs;
use std::path::Path;

use hearsay_engine::store::check_latest_link;
use hearsay_plan::Inputs;

use super::explore::ExploreArgs;
use crate::cli::overwrites;

/// The heading of the page of an exploration. A search rewrites its page all the time, and must continue after it was
/// killed, so no checksum can identify the page.
const HEADING: &str = "<b>Hearsay</b> exploration";

/// Checks the `state`, the `page` and the reports. The campaign must have been loaded.
pub(super) fn check(args: &ExploreArgs, state: &Path, page: &Path) -> Result<(), String> {
    check_latest_link(&args.store).map_err(|error| error.to_string())?;

    let mut reports = args.outputs.paths();
    let is_page_named = reports.html.replace(page.to_owned()).is_some();
    let mut outputs = overwrites::reports(&reports);
    outputs.insert(0, ("--state", Some(state)));
    overwrites::check(&outputs, Inputs::current().paths())?;

    let text = if is_page_named { Vec::new() } else { fs::read(page).unwrap_or_default() };
    if !text.is_empty() && !String::from_utf8_lossy(&text).contains(HEADING) {
        return Err(format!(
            "this would replace {}, which is not the page of an exploration\n\
             help: move or delete the file, or name another page with --html",
            page.display()
        ));
    }
    Ok(())
}
