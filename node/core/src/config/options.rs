//! The options that can change while a cluster runs. They have the same names as in the
//! configuration, and their values are text.
//!
//! An option takes effect on a node as soon as the node receives it. Operations in flight keep
//! their old settings. The settings that determine data placement (members, replication, tokens and
//! trees) cannot change.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::settings::Setting;
use super::{ClusterConfig, ConfigError, SETTINGS, migrate};

fn options() -> impl Iterator<Item = &'static Setting> {
    SETTINGS.iter().filter(|setting| setting.is_option)
}

pub(crate) fn unknown_option(name: &str, allowed: &[&str]) -> ConfigError {
    ConfigError(format!(
        "unknown option `{name}`\n\
         help: the allowed options are {}, and names that begin with `schema.` or `keyspace.`",
        allowed.join(", ")
    ))
}

impl ClusterConfig {
    /// Returns whether `name` is a setting that can change while the cluster runs.
    pub fn is_option(name: &str) -> bool {
        options().any(|setting| setting.name == name)
    }

    /// Returns a copy of the configuration with one option changed.
    ///
    /// # Errors
    /// Returns an error if the option is unknown or the value is invalid.
    pub fn with_option(&self, name: &str, value: &str) -> Result<ClusterConfig, ConfigError> {
        let Some(setting) = options().find(|setting| setting.name == name) else {
            return Err(unknown_option(name, &Vec::from_iter(options().map(|setting| setting.name))));
        };
        let mut config = self.clone();
        setting.set(&mut config, &migrate::option_value(name, value))?;
        config.validate()?;
        Ok(config)
    }

    /// Applies the options in order. Returns the new configuration and an error message for each
    /// option that was rejected.
    pub fn with_options<'a>(&self, options: impl Iterator<Item = (&'a str, &'a str)>) -> (ClusterConfig, Vec<String>) {
        let mut config = self.clone();
        let mut errors = Vec::new();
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
    use crate::config::ReadRepair;

    fn config() -> ClusterConfig {
        ClusterConfig { members: (1..=3).map(NodeId).collect(), ..ClusterConfig::default() }
    }

    #[test]
    fn every_option_can_be_changed_and_rejects_invalid_values() {
        for &Setting { name, .. } in options() {
            let value = if name == "read_repair" { "async" } else { "77" };
            let changed = config().with_option(name, value).expect(name);
            assert_ne!(changed, config(), "{name}");
            for bad in ["-1", "x", "+7", "007", "99999999999999999999"] {
                if name == "broadcast_retention_kib" && bad.ends_with('7') {
                    assert_eq!(config().with_option(name, bad), config().with_option(name, "7"));
                    continue;
                }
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
        assert_eq!(
            errors,
            vec![String::from("request_timeout_ms is 0, which is out of range\nhelp: choose at least 1")]
        );
    }
}
