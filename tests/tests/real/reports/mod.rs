//! The logs of real runs, and the HTML reports in a browser.

mod merged_logs;
mod report_page;
