//! The `shape` table of a group: the image and resources of each node.

use std::collections::BTreeMap;

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::{
        quantity::{self, BadQuantity},
        reader::Section,
    },
};
use executor_plugin::Capabilities;
use reconciler_core::{desired::DesiredNodeShape, release::UNBUILT};

/// Labels with this prefix are reserved for the node's identity and fence.
const RESERVED_LABEL: &str = "levelhead";
const MIB_PER_GIB: u64 = 1_024;

/// Reads `shape`. `capabilities` is `None` if the group's provider is unknown or invalid.
pub(crate) fn read(
    group: &Section<'_>,
    capabilities: Option<&Capabilities>,
    out: &mut Report,
) -> DesiredNodeShape {
    let shape = group.sub("shape", &keys::SHAPE, out);
    if let Some(capabilities) = capabilities {
        check_capabilities(&shape, capabilities, out);
    }
    DesiredNodeShape {
        image: image(&shape, out),
        cpu_millis: cpus(&shape, out),
        memory_mib: size(&shape, "memory", 1, out),
        disk_gib: size(&shape, "disk", MIB_PER_GIB, out),
        gpus: shape.whole("gpus", 1..=u32::MAX, out).map(|gpus| gpus.value),
        labels: labels(&shape, out),
    }
}

fn check_capabilities(shape: &Section<'_>, capabilities: &Capabilities, out: &mut Report) {
    let kind = capabilities.kind;
    let mut reject = |key: &str, what: &str, hint: &str| {
        if let Some(value) = shape.raw(key) {
            let message = format!("capability gap: this `{kind}` provider does not support {what}");
            out.push(Diagnostic::new(value.span(), message).hint(hint));
        }
    };
    if !capabilities.images {
        reject("image", "images", "remove `image`, or choose a provider that supports it");
        reject("build", "images", "use `boot.source`, or choose a provider that runs containers");
    }
    if !capabilities.resources {
        for key in ["cpus", "memory", "disk", "gpus"] {
            let hint = format!("remove `{key}`, or choose a provider that supports it");
            reject(key, &format!("`{key}`"), &hint);
        }
    }
}

fn image(shape: &Section<'_>, out: &mut Report) -> Option<String> {
    if shape.raw("build").is_some() {
        return Some(UNBUILT.to_owned());
    }
    let image = shape.text("image", out)?;
    if image.value.is_empty() || image.value.contains(char::is_whitespace) {
        let message = "an image name must not be empty or contain spaces";
        out.push(Diagnostic::new(image.span, message).hint("use \"registry/name:tag\""));
        return None;
    }
    if image.value.ends_with([':', '@', '/']) || image.value.starts_with([':', '@', '/']) {
        let hint =
            "write \"name:tag\"; if a part comes from a variable, set it or give it a default";
        let message = format!("`{}` is not a complete image name", image.value);
        out.push(Diagnostic::new(image.span.clone(), message).hint(hint));
    }
    Some(image.value.to_owned())
}

/// Reads `cpus`, in thousandths of a CPU.
pub(crate) fn cpus(shape: &Section<'_>, out: &mut Report) -> Option<u32> {
    shape.quantity("cpus", "a number such as 0.5", quantity::millicpus, out).map(|cpus| cpus.value)
}

/// Reads a size in units of `unit` mebibytes.
pub(crate) fn size(shape: &Section<'_>, key: &str, unit: u64, out: &mut Report) -> Option<u32> {
    let read = |text: &str| {
        let size = quantity::mebibytes(text)?;
        let units = u32::try_from(size.div_ceil(unit)).map_err(|_overflow| BadQuantity {
            message: format!("`{key}` is too large: {text}"),
            hint: "use a smaller size".to_owned(),
        })?;
        if size % unit != 0 {
            let message = format!("`{key}` must be a whole number of GiB, and {text} is not");
            return Err(BadQuantity { message, hint: format!("write \"{units} GiB\"") });
        }
        Ok(units)
    };
    shape.quantity(key, "a size such as \"512M\"", read, out).map(|size| size.value)
}

fn labels(shape: &Section<'_>, out: &mut Report) -> BTreeMap<String, String> {
    let mut labels = BTreeMap::new();
    for (name, value) in shape.text_map("labels", out) {
        let legal = |c: char| c.is_ascii_graphic() && c != '=';
        if name.value.is_empty() || name.value.len() > 255 || !name.value.chars().all(legal) {
            let message = format!("`{}` is not a valid label name", name.value);
            let hint = "use 1 to 255 ASCII characters, without spaces or `=`";
            out.push(Diagnostic::new(name.span, message).hint(hint));
        } else if name.value.starts_with(RESERVED_LABEL) {
            let message = format!("`{}` is reserved", name.value);
            let hint =
                format!("Levelhead sets the `{RESERVED_LABEL}*` labels; choose another name");
            out.push(Diagnostic::new(name.span, message).hint(hint));
        } else {
            labels.insert(name.value.to_owned(), value.value.to_owned());
        }
    }
    labels
}
