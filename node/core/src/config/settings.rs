//! Describes a setting, so that other code can parse, validate and document it without naming it.

use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;
use core::fmt;

use serde::Deserialize;
use serde::de::value::{Error, StrDeserializer};

use super::dissemination::DisseminationConfig;
use super::{ClusterConfig, ConfigError, Conflict, Detection, Hints, ReadRepair, Reconciliation, TombstoneExpiry};
use crate::common::types::NodeId;

/// One field of [`ClusterConfig`].
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// The name of the field in stored files, and of its cluster option.
    pub name: &'static str,
    /// The name that the manual recommends for a node's file, if it is not `name`.
    pub preferred_name: Option<&'static str>,
    /// The meaning, as the reference pages show it.
    pub description: &'static str,
    /// The values that a node accepts.
    pub values: SettingValues,
    /// The default in a node's file.
    pub default: SettingDefault,
    /// Whether the setting can change while the cluster runs.
    pub is_option: bool,
    /// Whether the nodes of a cluster may have different values.
    pub may_differ: bool,
    /// The key under `cluster` in a campaign.
    pub campaign_key: &'static str,
    /// A former name of that key.
    pub campaign_alias: Option<&'static str>,
    /// The values that a campaign accepts, if they are fewer than `values`.
    pub campaign_values: Option<SettingValues>,
    /// The default in a campaign.
    pub campaign_default: SettingDefault,
    /// The description, followed by the default in a campaign.
    pub campaign_summary: &'static str,
    pub(super) write: fn(&mut ClusterConfig, &str) -> Option<()>,
    pub(super) number: fn(&ClusterConfig) -> Option<u64>,
    pub(super) is_equal: fn(&ClusterConfig, &ClusterConfig) -> bool,
}

/// The allowed values of a setting. Bounds are inclusive.
#[derive(Clone, Copy, Debug)]
pub enum SettingValues {
    /// `true` or `false`.
    Boolean,
    /// An integer.
    Integer(u64, u64),
    /// A duration in milliseconds.
    Milliseconds(u64, u64),
    /// One of these words.
    Word(&'static [&'static str]),
    /// The list of members.
    Members,
    /// The settings of the gossip layer.
    Dissemination,
}

/// The effect of omitting a setting.
#[derive(Clone, Copy, Debug)]
pub enum SettingDefault {
    /// The setting has this value.
    Value(&'static str),
    /// The value follows from other settings by this rule.
    Derived(&'static str),
    /// The setting has no value, with this consequence.
    Unset(&'static str),
}

impl SettingDefault {
    pub(super) const fn text(self) -> &'static str {
        if let SettingDefault::Value(text) = self { text } else { "" }
    }
}

impl Setting {
    /// Returns the key in a node's file.
    pub const fn key(&self) -> &'static str {
        if let Some(name) = self.preferred_name { name } else { self.name }
    }

    /// Parses `text` and stores the value. An empty text removes an optional value.
    ///
    /// # Errors
    /// Returns an error if the value has the wrong type. [`ClusterConfig::validate`] checks its range.
    pub fn set(&self, config: &mut ClusterConfig, text: &str) -> Result<(), ConfigError> {
        (self.write)(config, text).ok_or_else(|| {
            ConfigError(format!("invalid value `{text}` for {}\nhelp: allowed values: {}", self.name, self.values))
        })
    }

    /// Returns whether two configurations differ in this setting.
    pub fn differs(&self, first: &ClusterConfig, second: &ClusterConfig) -> bool {
        !(self.is_equal)(first, second)
    }

    pub(super) fn validate(&self, config: &ClusterConfig) -> Result<(), ConfigError> {
        let Some(number) = (self.number)(config) else { return Ok(()) };
        let problem = match self.values {
            SettingValues::Integer(min, max) | SettingValues::Milliseconds(min, max)
                if number < min || number > max =>
            {
                "out of range"
            }
            SettingValues::Word(words) if !words.contains(&number.to_string().as_str()) => "not supported",
            _ => return Ok(()),
        };
        Err(ConfigError(format!("{} is {number}, which is {problem}\nhelp: choose {}", self.key(), self.values)))
    }
}

impl fmt::Display for SettingValues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Boolean => f.write_str("true or false"),
            Self::Integer(min, u64::MAX) | Self::Milliseconds(min, u64::MAX) => write!(f, "at least {min}"),
            Self::Integer(min, max) | Self::Milliseconds(min, max) => write!(f, "a number from {min} to {max}"),
            Self::Word(words) => {
                let (last, others) = words.split_last().expect("a setting has a value");
                write!(f, "{} or {last}", others.join(", "))
            }
            Self::Members => f.write_str("a list of nodes"),
            Self::Dissemination => f.write_str("a map"),
        }
    }
}

/// The type of a setting.
pub(super) trait SettingType: Sized {
    fn parse(text: &str) -> Option<Self>;

    /// Returns the value if it is a number, whose range must be checked.
    fn number(&self) -> Option<u64> {
        None
    }
}

macro_rules! numbers {
    ($($Type:ty),+) => {$(
        impl SettingType for $Type {
            fn parse(text: &str) -> Option<Self> {
                // An option is replicated as text, so every node must accept the same spellings.
                text.parse().ok().filter(|_| text == "0" || !text.starts_with(['0', '+']))
            }

            fn number(&self) -> Option<u64> {
                Some(u64::from(*self))
            }
        }
    )+};
}

macro_rules! words {
    ($($Type:ty),+) => {$(
        impl SettingType for $Type {
            fn parse(text: &str) -> Option<Self> {
                Self::deserialize(StrDeserializer::<Error>::new(text)).ok()
            }
        }
    )+};
}

numbers!(u8, u16, u32, u64);
words!(Conflict, Detection, Hints, ReadRepair, Reconciliation, TombstoneExpiry);

impl SettingType for bool {
    fn parse(text: &str) -> Option<bool> {
        text.parse().ok()
    }
}

impl<T: SettingType> SettingType for Option<T> {
    fn parse(text: &str) -> Option<Self> {
        if text.is_empty() { Some(None) } else { T::parse(text).map(Some) }
    }

    fn number(&self) -> Option<u64> {
        self.as_ref()?.number()
    }
}

impl SettingType for Vec<NodeId> {
    fn parse(text: &str) -> Option<Self> {
        text.is_empty().then(Vec::new)
    }
}

impl SettingType for DisseminationConfig {
    fn parse(_text: &str) -> Option<Self> {
        None
    }
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

pub(crate) fn is_true(value: &bool) -> bool {
    *value
}

/// Declares `ClusterConfig`, its default and `SETTINGS`. The last entries of a row set the optional
/// fields of [`Setting`].
macro_rules! settings {
    ($(
        $(#[doc = $doc:literal])+
        $(#[serde $serde:tt])?
        $name:ident: $Type:ty = $default:expr, $values:expr,
        campaign $key:literal = $kind:ident($text:literal) $(, $field:ident: $value:expr)*;
    )+) => {
        /// The configuration of a cluster.
        #[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        #[serde(default, deny_unknown_fields)]
        pub struct ClusterConfig {
            $($(#[doc = $doc])+ $(#[serde $serde])? pub $name: $Type,)+
        }

        impl Default for ClusterConfig {
            fn default() -> ClusterConfig {
                ClusterConfig { $($name: SettingType::parse($default.text()).expect("the default is valid"),)+ }
            }
        }

        /// Every field of [`ClusterConfig`].
        pub const SETTINGS: &[Setting] = &[$({
            let basic = Setting {
                name: stringify!($name),
                preferred_name: None,
                description: concat!($($doc),+).trim_ascii(),
                values: $values,
                default: $default,
                is_option: false,
                may_differ: false,
                campaign_key: $key,
                campaign_alias: None,
                campaign_values: None,
                campaign_default: $kind($text),
                campaign_summary: concat!($($doc),+, " Default: ", $text, ".").trim_ascii(),
                write: |config, text| SettingType::parse(text).map(|value| config.$name = value),
                number: |config| config.$name.number(),
                is_equal: |first, second| first.$name == second.$name,
            };
            Setting { $($field: $value,)* ..basic }
        },)+];
    };
}

pub(super) use settings;
