//! Sets `cfg(sandbox)` and the linker options of the `hearsay` binary.

use std::env;

fn main() {
    let is_linux = env::var("CARGO_CFG_TARGET_OS").is_ok_and(|os| os == "linux");
    println!("cargo::rustc-check-cfg=cfg(sandbox)");
    if is_linux && env::var_os("CARGO_FEATURE_SANDBOX").is_some() {
        println!("cargo::rustc-cfg=sandbox");
    }
    if is_linux {
        // Every node process keeps all relocations in memory. Packing them reduces 650 kB to a few kB.
        // A linker that does not know the option prints a warning and continues.
        println!("cargo::rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
    }
    println!("cargo::rerun-if-changed=build.rs");
}
