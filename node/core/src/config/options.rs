//! The options that can change while a cluster runs. They have the same names as in the
//! configuration, and their values are text.
//!
//! An option takes effect on a node as soon as the node receives it. Operations in flight keep
//! their old settings. The settings that determine data placement (members, replication, tokens and
//! trees) cannot change.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::{ClusterConfig, ConfigError, ReadRepair};

impl ClusterConfig {
    /// The name of each option, with a description of its allowed values.
    pub const OPTIONS: [(&'static str, &'static str); 7] = [
        ("hint_replay_per_s", "a number above 0"),
        ("hint_window_ms", "a number"),
        ("merkle_interval_ms", "a number; 0 disables scheduled exchanges"),
        ("read_repair", "blocking, async or none"),
        ("repair_patience_ms", "a number above 0"),
        ("request_timeout_ms", "a number above 0"),
        ("speculative_delay_ms", "a number above 0, or an empty value"),
    ];

    /// Returns whether `name` is one of [`ClusterConfig::OPTIONS`].
    pub fn is_option(name: &str) -> bool {
        ClusterConfig::OPTIONS.iter().any(|(option, _)| *option == name)
    }

    /// Returns a copy of the configuration with one option changed.
    ///
    /// # Errors
    /// Returns an error if the option is unknown or the value is invalid.
    pub fn with_option(&self, name: &str, value: &str) -> Result<ClusterConfig, ConfigError> {
        let Some((_, allowed)) = ClusterConfig::OPTIONS.iter().find(|(option, _)| *option == name) else {
            let names: Vec<&str> = ClusterConfig::OPTIONS.iter().map(|(option, _)| *option).collect();
            return Err(ConfigError(format!(
                "unknown option `{name}`\n\
                 help: the allowed options are broadcast_retention_kib, {}, and \
                 names that begin with `schema.` or `keyspace.`",
                names.join(", ")
            )));
        };

        let invalid_value =
            || ConfigError(format!("invalid value `{value}` for {name}\nhelp: allowed values: {allowed}"));
        let number =
            || value.parse::<u64>().ok().filter(|number| number.to_string() == value).ok_or_else(invalid_value);
        let mut config = self.clone();
        match name {
            "read_repair" => {
                config.read_repair = match value {
                    "blocking" => ReadRepair::Blocking,
                    "async" => ReadRepair::Async,
                    "none" => ReadRepair::None,
                    _ => return Err(invalid_value()),
                }
            }
            "hint_replay_per_s" => config.hint_replay_per_s = u32::try_from(number()?).map_err(|_| invalid_value())?,
            "hint_window_ms" => config.hint_window_ms = number()?,
            "merkle_interval_ms" => config.merkle_interval_ms = number()?,
            "repair_patience_ms" => config.repair_patience_ms = number()?,
            "request_timeout_ms" => config.request_timeout_ms = number()?,
            "speculative_delay_ms" if value.is_empty() => config.speculative_delay_ms = None,
            "speculative_delay_ms" => config.speculative_delay_ms = Some(number()?),
            _ => unreachable!("the list names it"),
        }

        config.validate()?;
        Ok(config)
    }

    /// Applies the options in order. Returns the new configuration and an error message for each
    /// option that was rejected.
    pub fn with_options<'a>(&self, options: impl Iterator<Item = (&'a str, &'a str)>) -> (ClusterConfig, Vec<String>) {
        let (mut config, mut errors) = (self.clone(), Vec::new());
        for (name, value) in options.filter(|(name, _)| ClusterConfig::is_option(name)) {
            match config.with_option(name, value) {
                Ok(changed) => config = changed,
                Err(ConfigError(message)) => errors.push(message),
            }
        }
        (config, errors)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::common::types::NodeId;

    fn config() -> ClusterConfig {
        ClusterConfig { members: (1..=3).map(NodeId).collect(), ..ClusterConfig::default() }
    }

    #[test]
    fn every_option_can_be_changed_and_rejects_invalid_values() {
        for (name, _) in ClusterConfig::OPTIONS {
            let value = if name == "read_repair" { "async" } else { "77" };
            let changed = config().with_option(name, value).expect(name);
            assert_ne!(changed, config(), "{name}");
            for bad in ["-1", "x", "+7", "007", "99999999999999999999"] {
                let ConfigError(message) = config().with_option(name, bad).expect_err(name);
                assert!(message.contains(name) && message.contains("allowed"), "{message}");
            }
        }

        let none = config().with_option("read_repair", "none").expect("it can be switched off");
        assert_eq!(
            none.with_option("read_repair", "blocking").map(|changed_config| changed_config.read_repair),
            Ok(ReadRepair::Blocking)
        );

        let set_and_unset = [("speculative_delay_ms", "5"), ("speculative_delay_ms", "")];
        assert_eq!(config().with_options(set_and_unset.into_iter()), (config(), vec![]));

        assert!(config().with_option("request_timeout_ms", "0").is_err());
        assert!(
            config()
                .with_option("replication", "2")
                .expect_err("it decides who holds what")
                .0
                .contains("unknown option")
        );
    }

    #[test]
    fn invalid_options_are_skipped_and_reported() {
        let options =
            [("read_repair", "none"), ("request_timeout_ms", "0"), ("schema.t1", "x"), ("hint_window_ms", "5")];
        let (changed, errors) = config().with_options(options.into_iter());
        assert_eq!((changed.read_repair, changed.hint_window_ms), (ReadRepair::None, 5));
        assert_eq!(changed.request_timeout_ms, config().request_timeout_ms);
        assert_eq!(errors, vec![String::from("request_timeout_ms is 0\nhelp: choose at least 1")]);
    }
}
