//! The keys of a subject file that concern secrets.

use hearsay_faults::key;
use hearsay_faults::reading::{KeySpec, Shape};

const FILES: Shape = Shape::List(&Shape::Any("file"));

pub(in crate::subject) const SECRETS: KeySpec = key!("secrets", Shape::List(&Shape::Scalar), default "[]",
    "The parameters and variables whose values stay out of plans and output. Names such as `DB_PASSWORD` and \
     `api_token` are secret without this key.");
pub(in crate::subject) const NOT_SECRET: KeySpec = key!("not_secret", Shape::List(&Shape::Scalar), default "[]",
    "The parameters and variables that are not secret, whatever their names are.");
pub(in crate::subject) const SECRET_SOURCES: KeySpec = key!("secret_sources", Shape::Dictionary("name", &Shape::Map(SOURCE_KEYS)), default "{}",
    "The origin of the value for each placeholder `{secret.NAME}`. The variable `HEARSAY_SECRET_NAME` takes \
     precedence.");
pub(in crate::subject) const DOTENV: KeySpec = key!("dotenv", Shape::Text("path"), unset "no file",
    "An env file that supplies the variables which the environment lacks, to `secret_sources` and `env_files`. It \
     need not exist.");
pub(in crate::subject) const ENV_FILES: KeySpec = key!("env_files", FILES, default "[]",
    "Files with further variables, which are all secret. `environment` takes precedence. An entry is a path, or a \
     map with `path`. In a map, `optional: true` allows a missing file, and `raw: true` makes quotes and `$` \
     ordinary characters.");

const SOURCE_KEYS: &[KeySpec] = &[
    key!("variable", Shape::Text("variable"), unset "another origin", "The environment variable that has the value."),
    key!("env_files", FILES, default "[]", "The files that define `variable`, instead of the environment."),
    key!("optional", Shape::Boolean, default "false",
        "Whether `variable` may be unset. An entry of `environment` that consists of the secret is then omitted."),
    key!("expand", Shape::Scalar, unset "another origin",
        "A text such as `${NAME:-default}`, which is expanded as in a Compose file."),
    key!("file", Shape::Text("path"), unset "another origin", "The file that has the value."),
    key!("key", Shape::Scalar, unset "the entire file",
        "The path of the value in the YAML document `file`, such as `/environment/DB_PASSWORD`."),
    key!("needs", Shape::List(&Shape::Scalar), default "[]",
        "The variables that must be set. A stored plan lists those that contributed to the value."),
];
