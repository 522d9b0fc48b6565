//! Prints the public items of a rustdoc JSON file with their signatures, one item on each line.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    let path = std::env::args_os().nth(1).ok_or("usage: hearsay-api-lister RUSTDOC_JSON")?;
    let api = public_api::Builder::from_rustdoc_json(path).omit_blanket_impls(true).build()?;

    print!("{api}");
    Ok(())
}
