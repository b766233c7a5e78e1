//! Reads the fences that a run's providers have recorded. A restored journal must start above them.

use std::{fs, io, path::Path};

use reconciler_model::id::Fence;

/// The file in a provider's state directory that holds the highest fence it has seen, as a decimal
/// number.
///
/// A provider that enforces fences, or labels its resources with them, must keep this file so that
/// the fence outlives the journal.
pub const FENCE_FILE: &str = "fence";

/// Returns the highest fence in the state directories under `providers`, or zero if there is none.
///
/// # Errors
/// Fails if a directory cannot be read or a fence file is corrupt, because the highest fence is
/// then unknown.
pub fn highest_fence(providers: &Path) -> io::Result<Fence> {
    let dirs = match fs::read_dir(providers) {
        Ok(dirs) => dirs,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Fence::default()),
        Err(error) => return Err(error),
    };
    let mut highest = Fence::default();
    for dir in dirs {
        let path = dir?.path().join(FENCE_FILE);
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(error),
        };
        // The file was created but not yet written and synced, so no fence has been accepted.
        if text.bytes().all(|byte| matches!(byte, 0 | b'0')) {
            continue;
        }
        let number = text.trim().parse().map_err(|_not_a_number| {
            let what = format!("{} does not contain a fence number", path.display());
            io::Error::new(io::ErrorKind::InvalidData, what)
        })?;
        highest = highest.max(Fence::new(number));
    }
    Ok(highest)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::highest_fence;

    #[test]
    fn returns_the_highest_fence_and_rejects_a_corrupt_file() {
        let home = tempfile::tempdir().unwrap();
        let providers = home.path().join("providers");
        assert_eq!(highest_fence(&providers).unwrap().get(), 0);
        for (name, text) in [("a", "00000000000000000007"), ("b", "12\n"), ("c", "")] {
            fs::create_dir_all(providers.join(name)).unwrap();
            fs::write(providers.join(name).join("fence"), text).unwrap();
        }
        fs::create_dir(providers.join("none")).unwrap();
        assert_eq!(highest_fence(&providers).unwrap().get(), 12);
        fs::write(providers.join("a/fence"), "seven").unwrap();
        assert!(highest_fence(&providers).unwrap_err().to_string().contains("a/fence"));
    }
}
