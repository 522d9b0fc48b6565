//! The sources of the libraries in `libraries/`, which `hearsay init --language` copies into a new project.
//!
//! Each file has the path that it gets in that project.

/// The Python library.
pub const PYTHON: &[(&str, &str)] = &[("hearsay.py", include_str!("../libraries/python/hearsay/__init__.py"))];

/// The Go library.
pub const GO: &[(&str, &str)] = &[
    ("hearsay/go.mod", include_str!("../libraries/go/go.mod")),
    ("hearsay/client.go", include_str!("../libraries/go/client.go")),
    ("hearsay/run.go", include_str!("../libraries/go/run.go")),
];

/// The Java library.
pub const JAVA: &[(&str, &str)] = &[
    ("src/main/java/hearsay/Hearsay.java", include_str!("../libraries/java/src/main/java/hearsay/Hearsay.java")),
    ("src/main/java/hearsay/Outcome.java", include_str!("../libraries/java/src/main/java/hearsay/Outcome.java")),
    ("src/main/java/hearsay/Request.java", include_str!("../libraries/java/src/main/java/hearsay/Request.java")),
    ("src/main/java/hearsay/Versioned.java", include_str!("../libraries/java/src/main/java/hearsay/Versioned.java")),
];
