//! Sets `cfg(sandbox)`.

use std::env;

fn main() {
    let is_linux = env::var("CARGO_CFG_TARGET_OS").is_ok_and(|os| os == "linux");
    println!("cargo::rustc-check-cfg=cfg(sandbox)");
    if is_linux && env::var_os("CARGO_FEATURE_SANDBOX").is_some() {
        println!("cargo::rustc-cfg=sandbox");
    }
    println!("cargo::rerun-if-changed=build.rs");
}
