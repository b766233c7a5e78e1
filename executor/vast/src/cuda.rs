//! The CUDA version that a machine must support, if the group does not say.

/// For an image whose name has no version. Current builds of the usual frameworks need at least this.
const DEFAULT: f64 = 12.8;

/// The version in the name of `image`, as in `nvidia/cuda:12.4.1-devel` or `torch:2.5-cu121`, or else the default.
pub(super) fn needed_by(image: &str) -> f64 {
    named_by(image).unwrap_or(DEFAULT)
}

/// The highest compute capability that programs for this CUDA `version` run on.
pub(super) fn newest_gpu(version: f64) -> Option<u32> {
    [(10.0, 700), (11.0, 750), (11.8, 890), (12.8, 900)]
        .into_iter()
        .find(|(before, _)| version < *before)
        .map(|(_, newest)| newest)
}

pub(super) fn named_by(image: &str) -> Option<f64> {
    let name = image.split('@').next().unwrap_or(image).to_ascii_lowercase();
    let after =
        |word| name.match_indices(word).map(|(at, word): (_, &str)| &name[at + word.len()..]);
    let mut found = after("cuda").filter_map(dotted).chain(after("cu").filter_map(packed));
    found.find(|version| (9.0..30.0).contains(version))
}

/// Reads 12.4 from `:12.4.1-devel`.
fn dotted(text: &str) -> Option<f64> {
    let text = text.strip_prefix([':', '-', '_']).unwrap_or(text);
    let version = text.split(|c: char| !c.is_ascii_digit() && c != '.').next()?;
    let mut parts = version.split('.');
    format!("{}.{}", parts.next()?, parts.next().unwrap_or("0")).parse().ok()
}

/// Reads 12.1 from `121-py311`.
fn packed(text: &str) -> Option<f64> {
    let digits = text.split(|c: char| !c.is_ascii_digit()).next()?;
    (digits.len() == 3).then(|| digits.parse::<f64>().ok().map(|number| number / 10.0))?
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_version_comes_from_the_name_of_the_image() {
        for (image, version) in [
            ("nvidia/cuda:13.0.1-runtime-ubuntu24.04", "13"),
            ("pytorch/pytorch:2.5.1-cuda12.4-cudnn9-runtime", "12.4"),
            ("vastai/pytorch:cuda-12.9.1-auto", "12.9"),
            ("example/cuda-tools:2.1-cu118", "11.8"),
            ("cuda:12", "12"),
            ("python:3.12-bookworm", "12.8"),
            ("example/barracuda:2.0", "12.8"),
        ] {
            assert_eq!(super::needed_by(image).to_string(), version, "{image}");
        }
    }
}
