//! The options of an import.

use super::fields::reading::Reading;
use super::fields::roles::FieldMap;
use super::fields::synonyms::Synonyms;
use super::fields::time::TimeUnit;
use hearsay_history::recording::format::Format;
use hearsay_models::selection::promised::TestSettings;

/// The basic options for importing a file.
#[derive(Clone, Copy, Debug, Default)]
pub struct ImportOptions {
    /// The format, or `None` to detect it.
    pub format: Option<Format>,
    /// Whether values are `[key value]` pairs, or `None` to detect that. See
    /// [`Recording::split_keys`](hearsay_history::recording::Recording::split_keys).
    pub keyed: Option<bool>,
}

/// All settings for importing a history.
///
/// ```
/// use hearsay_import::Settings;
///
/// let file = "who,op,value,t0,t1\n1,write,5,10,20\n2,read,5,30,40\n";
/// let mut settings = Settings::default();
/// settings.map = "process=who,start=t0,end=t1".parse()?;
/// let imported = settings.read(&mut [("log.csv", &mut file.as_bytes())]).recording?;
/// assert_eq!(imported.operations()?.all.len(), 2);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Settings {
    /// The format, and whether values are pairs of a key and a value.
    pub options: ImportOptions,
    /// Roles that override those inferred from the field names.
    pub map: FieldMap,
    /// The unit of numeric times. `None` infers it.
    pub time_unit: Option<TimeUnit>,
    /// The memory available for the history and for checking it. A larger history is refused.
    pub memory_bytes_max: u64,
    /// Whether to drop everything that a crash at the end of a file could have falsified. See
    /// [`Description::doubt`](crate::importer::Description::doubt).
    pub drops_doubtful: bool,
    /// The translation of an application's names into those of the models.
    pub synonyms: Synonyms,
    /// Whether registers are known to start without a value, so that they cannot start at 0.
    pub starts_empty: bool,
    /// The number of threads that may parse a large EDN or JSON file. It does not affect the records.
    pub threads: u64,
}

impl Settings {
    /// Rewrites an application's operations in the terms of the built-in models, as `hearsay check`
    /// does. For example, `SELECT` becomes `get`, and a lock is released when its lease ends. The
    /// `ignored` functions keep their names.
    ///
    /// This is off by default, because a model of your own expects the functions of the file.
    pub fn interpret_for_built_in_models(&mut self, ignored: &[String]) {
        self.synonyms.is_enabled = true;
        self.synonyms.ignored = ignored.to_vec();
    }

    /// Reads histories with the entries of `reading` instead of inferring them. A format, a time unit
    /// and roles that these settings already have take precedence.
    pub fn use_reading(&mut self, reading: Reading) {
        self.options.format = self.options.format.or(reading.format);
        self.options.keyed = self.options.keyed.or(reading.keyed);
        self.time_unit = self.time_unit.or(reading.time_unit);
        self.map.fill_from(&reading.fields);
        self.synonyms.stated = reading;
    }

    /// Applies the facts of [`TestSettings::interpret`] to a history that is checked while it is read.
    pub fn interpret_for_test(&mut self, test: &TestSettings) {
        self.starts_empty = test.is_lin_kv();
    }
}

impl Default for Settings {
    fn default() -> Settings {
        ImportOptions::default().into()
    }
}

impl From<ImportOptions> for Settings {
    fn from(options: ImportOptions) -> Settings {
        let map = FieldMap::default();
        Settings {
            options,
            map,
            time_unit: None,
            memory_bytes_max: u64::MAX,
            drops_doubtful: false,
            synonyms: Synonyms::default(),
            starts_empty: false,
            threads: 1,
        }
    }
}
