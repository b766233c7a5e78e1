//! The operating system and processor architecture of an image or an engine.

use std::fmt;

/// A platform such as `linux/amd64`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Platform {
    os: String,
    arch: String,
}

impl Platform {
    /// Returns `None` if either part is missing. Kernel names such as `x86_64` become their OCI
    /// names.
    pub fn new(os: Option<&str>, arch: Option<&str>) -> Option<Self> {
        let (os, arch) = (os?.to_ascii_lowercase(), arch?.to_ascii_lowercase());
        let arch = match arch.as_str() {
            "x86_64" | "x86-64" => "amd64",
            "aarch64" => "arm64",
            "i386" | "i686" => "386",
            "armhf" | "armel" => "arm",
            other => other,
        };
        (!os.is_empty() && !arch.is_empty()).then(|| Self { os, arch: arch.to_owned() })
    }

    /// Reads `OS/ARCH` or `OS/ARCH/VARIANT`.
    pub fn parse(text: &str) -> Option<Self> {
        let parts: Vec<&str> = text.split('/').collect();
        let legal = |c: char| c.is_ascii_alphanumeric() || "_-.".contains(c);
        let is_word = |part: &&str| !part.is_empty() && part.chars().all(legal);
        let is_valid = parts.len() <= 3 && parts.iter().all(is_word);
        Self::new(parts.first().copied(), parts.get(1).copied()).filter(|_| is_valid)
    }

    /// True if a machine of this platform runs `image` without emulation.
    pub fn runs(&self, image: &Self) -> bool {
        let archs = (self.arch.as_str(), image.arch.as_str());
        let is_32_bit_mode = matches!(archs, ("amd64", "386") | ("arm64", "arm"));
        self.os == image.os && (self.arch == image.arch || is_32_bit_mode)
    }
}

impl fmt::Display for Platform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.os, self.arch)
    }
}
