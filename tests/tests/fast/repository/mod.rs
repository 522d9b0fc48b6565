//! Checks of the sources, the manual and the shipped client programs.

mod conventions;
mod corrupt_replies;
mod imports;
mod manual;
