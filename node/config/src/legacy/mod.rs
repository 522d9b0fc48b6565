//! Released forms that current code no longer uses.

use std::path::Path;

use crate::{NodeConfig, NodeConfigError, yaml_message};

impl NodeConfig {
    /// Reads and validates a file. Relative paths are resolved against the file's directory.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or is invalid.
    #[inline]
    pub fn read(path: &Path) -> Result<NodeConfig, NodeConfigError> {
        let text = std::fs::read_to_string(path).map_err(|error| NodeConfigError::File(path.to_owned(), error))?;
        NodeConfig::parse(&text, path)
    }

    /// Parses and validates `text` as if it had been read from `path`.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid.
    #[inline]
    pub fn parse(text: &str, path: &Path) -> Result<NodeConfig, NodeConfigError> {
        let config: NodeConfig =
            serde_yaml::from_str(text).map_err(|error| NodeConfigError::Yaml(path.to_owned(), yaml_message(&error)))?;
        config.checked(path)
    }
}
