//! Parses and formats durations. Files, flags and messages all use these functions.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

/// A text is not a duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected a duration with a unit, such as 800us, 50ms, 12.5s, 30m or 1h 30m")]
pub struct InvalidDuration;

/// Parses a duration such as `800us`, `50ms`, `12.5s`, `1h 30m` or `2 days`.
///
/// # Errors
/// Returns an error if the duration is negative or has no unit.
pub fn parse_time(text: &str) -> Result<Duration, InvalidDuration> {
    let span: Span = text.trim().parse().map_err(|_| InvalidDuration)?;
    let exact = span.to_duration(SpanRelativeTo::days_are_24_hours()).map_err(|_| InvalidDuration)?;
    Duration::try_from(exact).map_err(|_| InvalidDuration)
}

/// Formats milliseconds as a file or a flag would state them, such as `90m`.
pub fn show_ms(duration_ms: u64) -> String {
    let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "m"), (1_000, "s")];
    let fits = units.into_iter().find(|(factor, _)| duration_ms > 0 && duration_ms.is_multiple_of(*factor));
    match fits {
        Some((factor, unit)) => format!("{}{unit}", duration_ms / factor),
        None if duration_ms > 10_000 => format!("{}.{}s", duration_ms / 1000, duration_ms % 1000 / 100),
        None => format!("{duration_ms}ms"),
    }
}

/// Formats nanoseconds exactly, such as `5 ms`, `1.5 s` or `250 us`.
pub fn format_duration(nanoseconds: u64) -> String {
    let (unit, name) = match nanoseconds {
        1_000_000_000.. => (1e9, "s"),
        1_000_000.. => (1e6, "ms"),
        1_000.. => (1e3, "us"),
        _ => (1.0, "ns"),
    };
    format!("{} {name}", nanoseconds as f64 / unit)
}

/// Formats a measured duration in seconds, such as `2.4 s`.
pub fn seconds(nanoseconds: u64) -> String {
    rounded_seconds(nanoseconds, 1) + " s"
}

/// Formats nanoseconds as a rounded number of seconds, without a unit.
pub fn rounded_seconds(nanoseconds: u64, decimals: usize) -> String {
    format!("{:.decimals$}", nanoseconds as f64 / 1e9)
}

/// Formats a measured duration in milliseconds, such as `2.4 ms` or `0.08 ms`.
pub fn milliseconds(microseconds: u64) -> String {
    let decimals = if (1..1_000).contains(&microseconds) { 2 } else { 1 };
    format!("{:.decimals$} ms", microseconds as f64 / 1e3)
}

/// Formats an instant of a run as a number of seconds with 1 to 9 decimals. Like a clock, it never rounds up.
pub fn timestamp(nanoseconds: u64, decimals: u32) -> String {
    let fraction = nanoseconds % 1_000_000_000 / 10_u64.pow(9 - decimals);
    format!("{}.{fraction:0width$}", nanoseconds / 1_000_000_000, width = decimals as usize)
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
    }

    #[test]
    fn each_form_has_its_precision() {
        assert_eq!([show_ms(5_400_000), show_ms(1_500)], ["90m", "1500ms"]);
        assert_eq!([format_duration(1_500_000_000), format_duration(250_000)], ["1.5 s", "250 us"]);
        assert_eq!([seconds(2_460_000_000), milliseconds(2_460), milliseconds(80)], ["2.5 s", "2.5 ms", "0.08 ms"]);
        assert_eq!(timestamp(12_001_999_999, 3), "12.001");
    }
}
