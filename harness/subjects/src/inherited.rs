//! Hides the user's environment variables from shipped subjects.
//!
//! Servers, their tools and their runtimes read settings from many variables, such as `PGPORT`,
//! `ETCD_NAME`, `REDISCLI_AUTH` and `JAVA_TOOL_OPTIONS`. A shipped subject therefore inherits only the
//! variables that an installed program needs in order to start.

use std::ffi::OsString;

use hearsay_plan::Subject;

/// The inherited variables. A final `*` matches any text.
const INHERITED: [&str; 5] = [
    // The user and the machine.
    "HOME HOSTNAME LANG LC_* LOGNAME PATH TMPDIR TZ USER XDG_* HEARSAY_*",
    // The locations of libraries and runtimes.
    "LD_* LOCALE_ARCHIVE LOCPATH TZDIR JAVA_HOME ERL_ROOTDIR CASSANDRA_HOME",
    "PYTHONHOME PYTHONNOUSERSITE PYTHONPATH PYTHONUSERBASE VIRTUAL_ENV",
    // The wrapper scripts of package and version managers.
    "ASDF_* CONDA_* GUIX_* JENV_* MAMBA_* MISE_* NIX_* PIXI_* PYENV_* UV_*",
    // etcd 3.4 does not start on ARM without it.
    "ETCD_UNSUPPORTED_ARCH",
];

/// Returns the variables of this process that the subject's programs must not inherit.
pub(crate) fn hidden_variables(subject: &Subject) -> impl Iterator<Item = OsString> {
    // A subject from a file always has a directory, also in a stored plan.
    let is_shipped = subject.folder.as_os_str().is_empty() && hearsay_workloads::subject(&subject.name).is_some();
    let names = std::env::vars_os().map(|(name, _)| name);
    names.filter(move |name| is_shipped && !name.to_str().is_some_and(is_inherited))
}

fn is_inherited(name: &str) -> bool {
    let mut patterns = INHERITED.iter().flat_map(|line| line.split(' '));
    patterns.any(|pattern| pattern.strip_suffix('*').map_or(name == pattern, |prefix| name.starts_with(prefix)))
}
