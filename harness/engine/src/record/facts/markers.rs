//! The text by which a crash message is recognized in a log.

pub(super) const PYTHON_TRACEBACK: &str = "Traceback (most recent call last)";
/// Text with which runtimes and databases announce a crash.
pub const CRASH_MARKERS: &[&str] = &[
    // Rust
    "panicked at",
    "has overflowed its stack",
    "memory allocation of",
    // Go
    "panic: ",
    "fatal error: ",
    "SIGSEGV: ",
    "SIGABRT: ",
    "SIGBUS: ",
    // Java
    "Exception in thread",
    "A fatal error has been detected",
    "OutOfMemoryError",
    // Python
    PYTHON_TRACEBACK,
    "Fatal Python error",
    // C and C++
    "terminate called",
    "terminating due to",
    "Assertion `",
    "Assertion failed",
    "Assertion failure",
    "Check failed",
    "Sanitizer: ",
    "Segmentation fault",
    "stack smashing detected",
    "double free",
    "got signal",
    // Erlang
    "Kernel pid terminated",
    "terminating in do_boot",
    "terminating during boot",
    "Cannot allocate",
    // PostgreSQL
    "PANIC: ",
    "TRAP: ",
    "was terminated by signal",
    // Redis
    "ASSERTION FAILED",
    "==> ",
    "Guru Meditation",
    "crashed by signal",
];
/// Log levels and other words that usually mean that a process is about to exit.
pub const FATAL_WORDS: &[&str] =
    &["fatal", "panic", "ftl", "emerg", "emergency", "crit", "critical", "severe", "crash"];
