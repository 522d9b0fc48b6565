//! Fetches images with skopeo, unpacks them with umoci, and caches them by digest.
//!
//! ```text
//! ~/.cache/hearsay/images/
//!   sha256-HEX/     an unpacked image: config.json, image.json and rootfs/
//!   references/     for each source, a file with the digest of its image
//!   partial/        the work of the process that holds the lock
//!   lock
//! ```
//!
//! Invariants:
//! - Images and references appear by renaming, so readers need no lock and never see partial data.
//! - The tools inherit the lock. If Hearsay is killed, no other run touches `partial` until they
//!   have exited.

use std::fs::{self, File, Permissions, TryLockError};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use hearsay_plan::Subject;

use super::reference::Source;
use super::{DECLARED_FILE, Image};

/// The number of final lines of a tool's error output that a message shows.
const ERROR_LINES: usize = 5;

/// The reason why an image is not available.
#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    /// skopeo or umoci is not installed.
    #[error(
        "`image` needs the program `{0}`, which is not installed\n\
         help: install skopeo and umoci, for example with `sudo apt-get install skopeo umoci`"
    )]
    MissingTool(&'static str),
    /// The image does not exist or cannot be unpacked.
    #[error(
        "cannot use the image `{reference}`: {reason}\n\
         help: check `image` in the subject file; it names an image in a registry, such as \
         redis:7.2, or a file, such as oci-archive:redis.tar"
    )]
    Unusable {
        /// The value of the subject's `image` key.
        reference: String,
        /// The error of the tool or of the operating system.
        reason: String,
    },
    /// The cache cannot be read or written.
    #[error(
        "cannot use the image cache {}: {source}\nhelp: remove it, or set XDG_CACHE_HOME to a writable directory",
        path.display()
    )]
    Cache {
        /// The directory of the cache.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
}

/// Returns an image, and first adds it to the cache if necessary. A path in `reference` is relative
/// to `directory`. `announce` receives a message before each slow step.
///
/// # Errors
/// Returns an error if the image cannot be fetched, unpacked or stored.
pub fn fetch(reference: &str, directory: &Path, announce: impl Fn(&str)) -> Result<Image, ImageError> {
    fetch_unless_cached(reference, directory, false, announce)
}

/// Like [`fetch`], but fetches the image again if a role needs settings that the cached copy lacks.
///
/// # Errors
/// Returns an error if the image cannot be fetched, unpacked or stored.
pub fn fetch_for(subject: &Subject, reference: &str, announce: impl Fn(&str)) -> Result<Image, ImageError> {
    let needs_settings = subject.roles.iter().any(|(_, role)| role.command.is_some() || role.volumes.is_some());
    fetch_unless_cached(reference, &subject.folder, needs_settings, announce)
}

fn fetch_unless_cached(
    reference: &str,
    directory: &Path,
    needs_settings: bool,
    announce: impl Fn(&str),
) -> Result<Image, ImageError> {
    let is_complete = |image: &Image| image.declared.is_some() || !needs_settings;
    let entry = Entry::new(reference, directory)?;
    let reusable = || entry.open().ok().filter(|image| !entry.source.is_volatile && is_complete(image));
    if let Some(image) = reusable() {
        return Ok(image);
    }
    let lock = entry.lock(&announce).map_err(|error| entry.cache_error(error))?;
    // The previous holder of the lock may have fetched the same image.
    if let Some(image) = reusable() {
        return Ok(image);
    }
    announce(&format!("fetching the image {reference}"));
    let partial = entry.cache.join("partial");
    remove_tree(&partial).and_then(|()| fs::create_dir(&partial)).map_err(|error| entry.cache_error(error))?;
    let added = entry.add(&partial, &lock);
    // The next fetch removes whatever is left.
    let _ = remove_tree(&partial);
    added.and_then(|()| entry.open().map_err(|error| entry.cache_error(error)))
}

/// Returns an image that [`fetch`] has added to the cache. This works without a network.
///
/// # Errors
/// Returns an error if the image is not in the cache and cannot be fetched from here.
pub fn cached(reference: &str, directory: &Path) -> Result<Image, ImageError> {
    // An archive may have been rebuilt since it was fetched.
    Entry::new(reference, directory)?.open().or_else(|_| fetch(reference, directory, |_| {}))
}

/// The place of one source in the cache.
struct Entry<'a> {
    reference: &'a str,
    source: Source,
    cache: PathBuf,
}

impl<'a> Entry<'a> {
    fn new(reference: &'a str, directory: &Path) -> Result<Entry<'a>, ImageError> {
        let source = Source::of(reference, directory).map_err(|error| unusable(reference, error.to_string()))?;
        let configured = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
        let Some(caches) = configured.or_else(|| Some(std::env::home_dir()?.join(".cache"))) else {
            let source = io::Error::other("this user has no home directory");
            return Err(ImageError::Cache { path: "~/.cache/hearsay/images".into(), source });
        };
        Ok(Entry { reference, source, cache: caches.join("hearsay/images") })
    }

    fn cache_error(&self, source: io::Error) -> ImageError {
        ImageError::Cache { path: self.cache.clone(), source }
    }

    fn reference_file(&self) -> PathBuf {
        self.cache.join("references").join(blake3::hash(self.source.identity.as_bytes()).to_hex().as_str())
    }

    fn bundle(&self, digest: &str) -> PathBuf {
        self.cache.join(digest.replace([':', '/', '.'], "-"))
    }

    fn open(&self) -> io::Result<Image> {
        let digest = fs::read_to_string(self.reference_file())?;
        Image::open(&self.bundle(&digest), &digest)
    }

    fn lock(&self, announce: impl Fn(&str)) -> io::Result<File> {
        fs::create_dir_all(self.cache.join("references"))?;
        let lock = File::options().read(true).append(true).create(true).open(self.cache.join("lock"))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                announce("waiting for another run that is fetching an image");
                lock.lock()?;
            }
            Err(TryLockError::Error(error)) => return Err(error),
        }
        Ok(lock)
    }

    /// Fetches and unpacks the image in the empty directory `partial`, and moves it into the cache.
    fn add(&self, partial: &Path, lock: &File) -> Result<(), ImageError> {
        let cache_error = |error| self.cache_error(error);
        // A missing umoci must be reported before a long download.
        self.run("umoci", &["--version"], partial, lock)?;
        let copy = ["--tmpdir", ".", "copy", "--quiet", "--remove-signatures", &self.source.name, "oci:layout:image"];
        self.run("skopeo", &copy, partial, lock)?;
        let digest = manifest_digest(&partial.join("layout")).map_err(cache_error)?;
        let bundle = self.bundle(&digest);
        if Image::open(&bundle, &digest).is_err() {
            // Root unpacks without owners too, so that an image behaves the same for every user.
            self.run("umoci", &["unpack", "--rootless", "--image", "layout:image", "bundle"], partial, lock)?;
            // The files must be durable before their name is.
            nix::unistd::syncfs(lock).map_err(|errno| cache_error(errno.into()))?;
            remove_tree(&bundle).and_then(|()| fs::rename(partial.join("bundle"), &bundle)).map_err(cache_error)?;
        }
        save_settings(partial, &digest, &bundle).map_err(cache_error)?;

        let file = partial.join("reference");
        fs::write(&file, &digest).and_then(|()| fs::rename(&file, self.reference_file())).map_err(cache_error)
    }

    fn run(&self, tool: &'static str, arguments: &[&str], directory: &Path, lock: &File) -> Result<(), ImageError> {
        let lock = lock.try_clone().map_err(|error| self.cache_error(error))?;
        match Command::new(tool).args(arguments).current_dir(directory).stdin(lock).stdout(Stdio::null()).output() {
            Ok(output) if output.status.success() => Ok(()),
            Ok(output) => {
                let text = String::from_utf8_lossy(&output.stderr);
                let lines: Vec<&str> = text.lines().collect();
                let last = lines[lines.len().saturating_sub(ERROR_LINES)..].join("\n  ");
                Err(unusable(self.reference, format!("{tool} failed with {}:\n  {last}", output.status)))
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Err(ImageError::MissingTool(tool)),
            Err(error) => Err(unusable(self.reference, format!("cannot run {tool}: {error}"))),
        }
    }
}

fn unusable(reference: &str, reason: String) -> ImageError {
    ImageError::Unusable { reference: reference.to_owned(), reason }
}

/// Returns the digest of the only image in an OCI layout.
fn manifest_digest(layout: &Path) -> io::Result<String> {
    let index: serde_json::Value = serde_json::from_slice(&fs::read(layout.join("index.json"))?)?;
    let digest = index["manifests"][0]["digest"].as_str().filter(|digest| !digest.is_empty());
    digest.map(str::to_owned).ok_or_else(|| io::Error::other("skopeo wrote no manifest"))
}

/// Copies the `config` section of the fetched image with this digest into its bundle.
fn save_settings(partial: &Path, digest: &str, bundle: &Path) -> io::Result<()> {
    let read = |digest: &str| -> io::Result<serde_json::Value> {
        Ok(serde_json::from_slice(&fs::read(partial.join("layout/blobs").join(digest.replace(':', "/")))?)?)
    };
    let image = read(read(digest)?["config"]["digest"].as_str().unwrap_or_default())?;

    let file = partial.join(DECLARED_FILE);
    fs::write(&file, serde_json::to_vec(&image["config"].as_object().cloned().unwrap_or_default())?)?;
    fs::rename(file, bundle.join(DECLARED_FILE))
}

/// Removes a directory tree if it exists, even if it contains read-only directories.
fn remove_tree(root: &Path) -> io::Result<()> {
    if !root.exists() {
        return Ok(());
    }
    let mut directories = vec![root.to_owned()];
    while let Some(directory) = directories.pop() {
        fs::set_permissions(&directory, Permissions::from_mode(0o700))?;
        for entry in fs::read_dir(&directory)? {
            let entry = entry?;
            directories.extend(entry.file_type()?.is_dir().then(|| entry.path()));
        }
    }
    fs::remove_dir_all(root)
}
