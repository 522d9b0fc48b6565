//! The `disk` settings of a campaign or subject: their types, their keys and their parser.
//!
//! Every setting is optional. A campaign's value overrides the subject's, and the plan stores the
//! result.
//!
//! A *subject* is a third-party system under test.

use std::time::Duration;

use hearsay_faults::key;
use hearsay_faults::kinds::FailureMode;
use hearsay_faults::reading::{DURATION_MAX_MS, Fields, KeySpec, Mistake, Node, Reader, Shape, Value};
use hearsay_support::sizes::parse_size;
use serde::{Deserialize, Serialize};

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
const SIZES_ALLOWED: &str = "a size from 1MiB to 1024GiB, such as 512MiB or 2GB";
const NEVER: &str = "never";

/// The keys of the `disk` map.
pub(crate) const DISK_KEYS: &[KeySpec] = &[
    key!("size", Shape::Pattern { label: "size from 1MiB to 1024GiB", regex: "^[0-9.]+ ?([kKMGT]i?)?B$", example: "2GiB" },
        unset "`512MiB`, or more with a large `preload`", "The capacity of each node's disk. The disk uses memory only for data that is written."),
    key!("semantics", Shape::Word(&["ext4", "posix"]), unset "`ext4`",
        "Which changes survive a power cut. `ext4` follows ext4's default options. With `posix`, a directory entry is \
         durable only after its directory is synced."),
    key!("writeback", Shape::Either(&[Shape::Word(&[NEVER]), Shape::duration_from(1)]), unset "`30s`",
        "The age at which unsynced data is written to the disk. With `never`, only syncs make changes durable."),
];

/// The settings of the nodes' disks. `None` selects the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiskSettings {
    /// The capacity of each disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<DiskSize>,
    /// The rules for which changes survive a power cut.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub semantics: Option<Semantics>,
    /// When unsynced data is written to the disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writeback: Option<Writeback>,
}

impl DiskSettings {
    /// Returns whether no setting is given.
    pub fn is_empty(&self) -> bool {
        *self == DiskSettings::default()
    }

    /// Fills in the missing settings from `fallback`.
    fn or(self, fallback: DiskSettings) -> DiskSettings {
        DiskSettings {
            size: self.size.or(fallback.size),
            semantics: self.semantics.or(fallback.semantics),
            writeback: self.writeback.or(fallback.writeback),
        }
    }
}

/// The rules for which changes survive a power cut.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Semantics {
    /// The guarantees of ext4 with `data=ordered` and `auto_da_alloc`.
    #[default]
    Ext4,
    /// A directory entry is durable only after its directory is synced.
    Posix,
}

/// The capacity of a disk, written like `512MiB` or `2GiB`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct DiskSize(u64);

impl DiskSize {
    /// Returns the capacity in bytes.
    pub fn bytes(self) -> u64 {
        self.0
    }

    fn parse(text: &str) -> Option<DiskSize> {
        let bytes = parse_size(text).ok()?;
        (MIB..=1024 * GIB).contains(&bytes).then_some(DiskSize(bytes))
    }

    /// Returns the default capacity, which leaves space for several copies of `bytes` of data.
    pub(crate) fn for_data(bytes: u64) -> DiskSize {
        let DiskSize(default) = DiskSize::default();
        DiskSize(default * (1 + 8 * bytes / default))
    }
}

impl Default for DiskSize {
    fn default() -> DiskSize {
        DiskSize(512 * MIB)
    }
}

impl From<DiskSize> for String {
    fn from(DiskSize(bytes): DiskSize) -> String {
        // A plan needs the exact size.
        let (unit, name) =
            [(GIB, "GiB"), (MIB, "MiB")].into_iter().find(|(unit, _)| bytes.is_multiple_of(*unit)).unwrap_or((1, "B"));
        format!("{}{name}", bytes / unit)
    }
}

/// An invalid value under `disk`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DiskValueError {
    /// The text is not an allowed size.
    #[error("`size` cannot be `{0}`; use {SIZES_ALLOWED}")]
    Size(String),
    /// The text is not an allowed delay.
    #[error("`writeback` cannot be `{0}`; use a duration from 1ms to 1h, or `{NEVER}`")]
    Writeback(String),
}

impl TryFrom<String> for DiskSize {
    type Error = DiskValueError;

    fn try_from(text: String) -> Result<DiskSize, DiskValueError> {
        DiskSize::parse(&text).ok_or(DiskValueError::Size(text))
    }
}

/// The age at which unsynced data is written to the disk, written like `30s` or `never`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Writeback {
    delay_ms: Option<u64>,
}

impl Writeback {
    /// Returns the age, or `None` if data is never written without a sync.
    pub fn delay(self) -> Option<Duration> {
        self.delay_ms.map(Duration::from_millis)
    }

    fn read(node: &Node, reader: &mut Reader) -> Option<Writeback> {
        if matches!(&node.value, Value::Text(text) if text == NEVER) {
            return Some(Writeback { delay_ms: None });
        }
        let delay_ms = reader.duration_ms(node, "writeback", 1..=DURATION_MAX_MS);
        if delay_ms.is_none()
            && let Some(error) = reader.mistakes.last_mut()
        {
            error.mend.get_or_insert_with(|| format!("use a duration such as 30s, or `{NEVER}` to disable writeback"));
        }
        Some(Writeback { delay_ms: Some(delay_ms?) })
    }
}

impl Default for Writeback {
    /// Returns the default of Linux (`vm.dirty_expire_centisecs`).
    fn default() -> Writeback {
        Writeback { delay_ms: Some(30_000) }
    }
}

impl From<Writeback> for String {
    fn from(writeback: Writeback) -> String {
        match writeback.delay_ms {
            None => NEVER.to_owned(),
            Some(ms) if ms.is_multiple_of(1000) => format!("{}s", ms / 1000),
            Some(ms) => format!("{ms}ms"),
        }
    }
}

impl TryFrom<String> for Writeback {
    type Error = DiskValueError;

    fn try_from(text: String) -> Result<Writeback, DiskValueError> {
        let writeback = Node::parse(&text).ok().and_then(|node| Writeback::read(&node, &mut Reader::default()));
        writeback.ok_or(DiskValueError::Writeback(text))
    }
}

/// The error for `disk` settings on Maelstrom nodes, with its help text.
pub(crate) const MAELSTROM_HAS_NO_DISK: (&str, &str) =
    ("`disk` has no effect on Maelstrom nodes, which store their data in plain directories", "remove `disk`");

/// Reads the values of a `disk` map, and notes an error for each invalid value.
pub(crate) fn read_values(fields: &Fields<'_>, reader: &mut Reader) -> DiskSettings {
    let semantics = |name: &str| match name {
        "ext4" => Some(Semantics::Ext4),
        "posix" => Some(Semantics::Posix),
        _ => None,
    };
    DiskSettings {
        size: fields.get("size").and_then(|node| reader.word(node, "size", SIZES_ALLOWED, DiskSize::parse)),
        semantics: fields.get("semantics").and_then(|node| reader.word(node, "semantics", "ext4, posix", semantics)),
        writeback: fields.get("writeback").and_then(|node| Writeback::read(node, reader)),
    }
}

/// Reads a campaign's `disk` map, if it has one, and combines it with the subject's `defaults`.
pub(crate) fn read_settings(
    node: Option<&Node>,
    defaults: DiskSettings,
    is_maelstrom: bool,
    reader: &mut Reader,
) -> DiskSettings {
    if let Some(node) = node
        && is_maelstrom
    {
        reader.note(Mistake::new(node.place, MAELSTROM_HAS_NO_DISK.0).help(MAELSTROM_HAS_NO_DISK.1));
    }
    let fields = node.and_then(|node| reader.section(node, "disk", DISK_KEYS));
    let settings = fields.map(|fields| read_values(&fields, reader)).unwrap_or_default();
    settings.or(defaults)
}

/// Returns the `mode` of the `failing-disk` faults in a campaign's `faults` map. The parser of the
/// fault reports invalid values; this function reports entries that disagree.
pub(crate) fn read_failure_mode(faults: Option<&Node>, reader: &mut Reader) -> Option<FailureMode> {
    fn child<'a>(node: &'a Node, name: &str) -> Option<&'a Node> {
        let Value::Map(entries) = &node.value else { return None };
        entries.iter().find(|(key, _)| key.name == name).map(|(_, value)| value)
    }
    let mode = |fault: &Node| match &child(fault, "mode")?.value {
        Value::Text(name) => FailureMode::named(name),
        _ => None,
    };
    let Value::List(kinds) = &child(faults?, "kinds")?.value else { return None };
    let mut failing_disks = kinds.iter().filter_map(|kind| child(kind, "failing-disk"));
    let first = mode(failing_disks.next()?);
    for other in failing_disks.filter(|other| mode(other) != first) {
        let error = Mistake::new(other.place, "the `failing-disk` faults of a campaign have different modes");
        reader.note(error.help("give all of them the same `mode`, or use one campaign for each mode"));
    }
    first
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::{Plan, campaign, make_plan};

    const FAULTS: &str = "faults: {between: 1s, kinds: [failing-disk: {nodes: one, for: 1s, mode: MODE}]}";

    /// Plans a campaign on a subject, each with extra lines.
    fn plan(subject_lines: &str, campaign_lines: &str) -> Result<Plan, String> {
        let directory = tempfile::tempdir().unwrap();
        let subject =
            format!("subject: mine\nstart: [server]\npromises: {{register: linearizable}}\n{subject_lines}\n");
        std::fs::write(directory.path().join("mine.yaml"), subject).unwrap();
        let campaign = format!(
            "campaign: disks\nsubject: mine.yaml\nphases: {{faults: 5s}}\nworkload:\n  register: {{keys: 1, clients: 1, \
             rate: 1, mix: {{read: 1, write: 1}}, read_level: one, write_level: one}}\n{campaign_lines}\n"
        );
        let file = directory.path().join("campaign.yaml");
        std::fs::write(&file, campaign).unwrap();
        campaign::load(&file.display().to_string()).map(|campaign| make_plan(&campaign, 1)).map_err(|e| e.to_string())
    }

    #[test]
    fn the_campaign_overrides_the_subject_and_the_plan_stores_the_result() {
        let campaign =
            format!("disk: {{writeback: 10500ms, semantics: posix}}\n{}", FAULTS.replace("MODE", "transient"));
        let plan = plan("client: etcd\ndisk: {size: 2GiB, writeback: never}", &campaign).unwrap();
        assert_eq!(plan.disk.size.map(DiskSize::bytes), Some(2 * GIB));
        assert_eq!(plan.disk.semantics, Some(Semantics::Posix));
        assert_eq!(plan.disk.writeback.and_then(Writeback::delay), Some(Duration::from_millis(10_500)));
        assert_eq!(plan.disk_failure, Some(FailureMode::Transient));
        assert_eq!(Plan::from_yaml(Path::new("plan.yaml"), &plan.to_yaml()).unwrap(), plan);
    }

    #[test]
    fn a_plan_without_settings_does_not_mention_them() {
        let crashes = "faults: {between: 1s, kinds: [crash: {nodes: one, for: 1s}]}";
        let text = plan("client: etcd", crashes).unwrap().to_yaml();
        assert!(!text.contains("disk:") && !text.contains("disk_failure"), "{text}");
    }

    #[test]
    fn invalid_settings_are_explained_in_both_files() {
        for (setting, expected) in [
            ("size: 2 disks", "such as 512MiB"),
            ("size: 512", "such as 512MiB"),
            ("size: 0MiB", "from 1MiB"),
            ("size: 99999999999999999GiB", "to 1024GiB"),
            ("semantics: xfs", "ext4, posix"),
            ("writeback: 30", "add a unit"),
            ("writeback: soon", "`never`"),
            ("sise: 1GiB", "did you mean `size`?"),
        ] {
            let line = format!("disk: {{{setting}}}");
            for result in [plan("client: etcd", &line), plan(&format!("client: etcd\n{line}"), "")] {
                let error = result.unwrap_err();
                assert!(error.contains(expected), "{setting}: {error}");
            }
        }
        assert!(plan("client: etcd", &FAULTS.replace("MODE", "flaky")).unwrap_err().contains("transient-reboot"));
    }

    #[test]
    fn maelstrom_nodes_reject_disk_settings() {
        let line = "disk: {size: 1GiB}";
        for result in [plan("client: maelstrom", line), plan(&format!("client: maelstrom\n{line}"), "")] {
            assert!(result.unwrap_err().contains(MAELSTROM_HAS_NO_DISK.0));
        }
    }
}
