//! Interprets the value of a subject's `image` key; see containers-transports(5).

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// The transports that read a path, each with the file below that path that every update rewrites.
const FILE_TRANSPORTS: [(&str, Option<&str>); 4] =
    [("oci-archive", None), ("docker-archive", None), ("oci", Some("index.json")), ("dir", Some("manifest.json"))];
/// The transports that read the image store of a local container engine.
const ENGINE_TRANSPORTS: [&str; 2] = ["docker-daemon", "containers-storage"];

/// The source of an image.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Source {
    /// The name of the image for skopeo.
    pub(super) name: String,
    /// Identifies the image in the cache. For a file, it changes whenever the file does.
    pub(super) identity: String,
    /// Whether the image must be copied for every run, because each local build moves its tag.
    pub(super) is_volatile: bool,
}

impl Source {
    /// Interprets a reference. Its path, if it has one, is relative to `directory`.
    pub(super) fn of(reference: &str, directory: &Path) -> io::Result<Source> {
        let (transport, rest) = reference.split_once(':').unwrap_or_default();
        if let Some((_, index)) = FILE_TRANSPORTS.iter().find(|(name, _)| *name == transport) {
            let (path, tag) = rest.split_at(rest.find(':').unwrap_or(rest.len()));
            let path = std::path::absolute(directory.join(path))?;
            let file = index.map_or_else(|| path.clone(), |index| path.join(index));
            let with_path = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", file.display()));
            let found = fs::metadata(&file).map_err(with_path)?;
            let name = format!("{transport}:{}{tag}", path.display());
            let version = (found.ino(), found.len(), found.mtime(), found.mtime_nsec(), found.ctime());
            return Ok(Source { identity: format!("{name} {version:?}"), name, is_volatile: false });
        }
        let is_volatile = ENGINE_TRANSPORTS.contains(&transport);
        let name = match is_volatile || reference.starts_with("docker://") {
            true => reference.to_owned(),
            false => format!("docker://{reference}"),
        };
        Ok(Source { identity: name.clone(), name, is_volatile })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_without_a_transport_names_a_registry() {
        for (reference, name, is_volatile) in [
            ("redis", "docker://redis", false),
            ("redis:7.2", "docker://redis:7.2", false),
            ("docker://example.invalid:5000/db@sha256:1", "docker://example.invalid:5000/db@sha256:1", false),
            ("docker-daemon:db:dev", "docker-daemon:db:dev", true),
        ] {
            let source = Source::of(reference, Path::new("")).unwrap();
            assert_eq!((source.name.as_str(), source.is_volatile), (name, is_volatile));
        }
    }

    #[test]
    fn an_archive_is_relative_to_the_subject_and_changes_with_its_file() {
        let directory = tempfile::tempdir().unwrap();
        let source = || Source::of("oci-archive:db.tar:v1", directory.path());
        assert!(source().unwrap_err().to_string().contains("db.tar"));
        fs::write(directory.path().join("db.tar"), "one").unwrap();
        let first = source().unwrap();
        assert_eq!(first.name, format!("oci-archive:{}/db.tar:v1", directory.path().display()));
        assert_eq!(source().unwrap(), first);
        fs::write(directory.path().join("db.tar"), "another").unwrap();
        assert_ne!(source().unwrap().identity, first.identity);
    }
}
