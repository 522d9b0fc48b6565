//! Parses durations on the command line. All flags use the same syntax.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

/// Parses a duration such as `800us`, `50ms`, `12.5s`, `1h 30m` or `2 days`.
///
/// # Errors
/// Returns a message with examples if `text` is not a non-negative duration with a unit.
pub fn parse_time(text: &str) -> Result<Duration, String> {
    let span = text.trim().parse::<Span>().ok().filter(|span| !span.is_negative());
    let exact = span.and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()).ok());
    exact
        .and_then(|time| Duration::try_from(time).ok())
        .ok_or_else(|| "expected a duration with a unit, such as 800us, 50ms, 12.5s, 30m or 1h 30m".to_owned())
}

/// Parses a duration into milliseconds. A number without a unit counts as milliseconds.
pub(super) fn parse_milliseconds(text: &str) -> Result<u64, String> {
    match text.parse() {
        Ok(milliseconds) => Ok(milliseconds),
        Err(_) => parse_time(text).map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_units() {
        let good = [
            ("50ms", 50_000_000),
            ("12.5s", 12_500_000_000),
            ("800 us", 800_000),
            ("5m", 300_000_000_000),
            ("1h 30m", 5_400_000_000_000),
            ("1h", 3_600_000_000_000),
            ("10d", 864_000_000_000_000),
            ("0s", 0),
        ];
        for (text, nanoseconds) in good {
            assert_eq!(parse_time(text), Ok(Duration::from_nanos(nanoseconds)), "{text}");
        }
        for bad in ["", "50", "ms", "-1s", "1s ago", "nans", "5x"] {
            assert!(parse_time(bad).is_err(), "{bad}");
        }
        assert_eq!((parse_milliseconds("5000"), parse_milliseconds("5s")), (Ok(5_000), Ok(5_000)));
    }
}
