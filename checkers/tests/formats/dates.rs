//! Dates in a field and before the pairs of a logfmt line.

use hearsay_checkers::import::Settings;

/// Returns the time of an event with this date, in CSV and in logfmt.
fn times(date: &str) -> [Result<Option<u64>, String>; 2] {
    let csv = format!("time,client,type,op,value\n\"{date}\",1,invoke,put,1\n\"{date}\",1,ok,put,1\n");
    let logfmt = ["invoke", "ok"].map(|kind| format!("{date} INFO client=1 type={kind} op=put value=1\n")).concat();
    [csv, logfmt].map(|log| {
        let recording = Settings::default().read(&mut [("", &mut log.as_bytes())]).recording;
        recording.map(|recording| recording.records[0].time).map_err(|error| error.to_string())
    })
}

#[test]
fn unambiguous_dates_are_read() {
    let expected = times("2026-03-14T13:00:01Z");
    assert!(expected.iter().all(|time| matches!(time, Ok(Some(1..)))), "{expected:?}");
    for date in [
        "2026/03/14 13:00:01",
        "2026/3/14 - 13:00:01.000000",
        "2026.03.14 14:00:01 +01:00",
        "2026-03-14 14:00:01 +0100 CET",
        "2026-03-14 13:00:01 GMT",
        "14/Mar/2026:08:00:01 -0500",
        "14-Mar-2026 13:00:01,000",
        "Sat, 14 Mar 2026 13:00:01 GMT",
        "Sat Mar 14 13:00:01 UTC 2026",
        "Sat Mar 14 2026 14:00:01 GMT+0100",
        "March 14, 2026 1:00:01 PM",
        "3/14/2026 1:00:01 PM",
        "14.03.2026 13:00:01",
    ] {
        assert_eq!(times(date), expected, "{date}");
    }
}

#[test]
fn an_ambiguous_date_is_refused_in_a_field_and_ignored_in_a_prefix() {
    for date in ["03/04/2026 10:00:01", "26/03/14 10:00:01", "Mar 14 10:00:01"] {
        let [field, prefix] = times(date);
        assert!(field.as_ref().is_err_and(|error| error.contains("is ambiguous")), "{date}: {field:?}");
        assert_eq!(prefix, Ok(None), "the order of the file applies");
        let log = format!("{date} client=1 op=put value=1 start=1 end=2\n");
        Settings::default().read(&mut [("", &mut log.as_bytes())]).recording.unwrap();
    }
}
