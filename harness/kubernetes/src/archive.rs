//! The compressed tar archives in which files travel to and from a pod. They contain no links.

use std::io::{self, Read, Write};
use std::path::{Component, Path};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use tar::{Archive, Builder, EntryType, Header};

pub(crate) struct Writer<W: Write>(Builder<GzEncoder<W>>);

impl<W: Write> Writer<W> {
    pub(crate) fn new(output: W) -> Writer<W> {
        Writer(Builder::new(GzEncoder::new(output, Compression::default())))
    }

    pub(crate) fn directory(&mut self, path: &Path) -> io::Result<()> {
        self.0.append_data(&mut header(EntryType::Directory, 0o755, 0), path, io::empty())
    }

    pub(crate) fn file(&mut self, path: &Path, mode: u32, size: u64, content: impl Read) -> io::Result<()> {
        self.0.append_data(&mut header(EntryType::Regular, mode, size), path, content.take(size))
    }

    pub(crate) fn finish(self) -> io::Result<W> {
        self.0.into_inner()?.finish()
    }
}

fn header(kind: EntryType, mode: u32, size: u64) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode((mode & 0o755) | 0o600);
    header.set_size(size);
    header
}

/// Unpacks an archive. Fails if it is incomplete, or if an entry could lead out of `directory`.
pub(crate) fn unpack(input: impl Read, directory: &Path) -> io::Result<()> {
    let mut archive = Archive::new(GzDecoder::new(input));
    archive.set_preserve_mtime(false);
    for entry in archive.entries()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        let is_plain = matches!(entry.header().entry_type(), EntryType::Regular | EntryType::Directory);
        if !is_plain || !path.components().all(|part| matches!(part, Component::Normal(_))) {
            return Err(io::Error::other(format!("the archive has the forbidden entry {}", path.display())));
        }
        entry.unpack_in(directory)?;
    }

    // The decoder verifies the length and the checksum at the end of the stream.
    io::copy(&mut archive.into_inner(), &mut io::sink()).map(drop)
}
