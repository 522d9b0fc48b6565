//! Reads the files that Jepsen and Maelstrom store next to a history.
//!
//! The name of the directory and `jepsen.log` give the [`TestSettings`], which choose the models.
//! `results.edn` gives the [`StoredResult`], which is only compared with the verdicts.
//!
//! ```
//! use hearsay_checkers::jepsen_store::read_settings;
//! use hearsay_checkers::{CheckOptions, dsl};
//!
//! let case = dsl::case("0 :invoke :add 2\n0 :ok :add 2\n1 :invoke :read nil\n1 :ok :read 2").unwrap();
//! let models = read_settings(&["g-counter"], "").default_models(&case, &CheckOptions::default());
//! assert_eq!(models.required, ["eventual"]);
//! ```

mod results;
mod settings;

pub use hearsay_models::selection::promised::{DefaultModels, TestSettings};
pub use results::StoredResult;
pub use settings::read_settings;
