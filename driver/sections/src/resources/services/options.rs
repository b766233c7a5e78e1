//! Reads the keys that say how the ingress treats the requests of a service.

use std::{collections::BTreeMap, fs::File, io::Read as _, path::Path};

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::{At, Section},
};
use executor_util::atomic_file::if_found;
use reconciler_core::{
    desired::{HttpOptions, NativeIngress, SecretRef},
    time::Millis,
    tree::CollectTree as _,
};

use super::table::span_of;

/// The statuses that a gateway itself gives for a service.
const PAGES: [&str; 8] = ["400", "401", "408", "413", "431", "502", "503", "504"];
/// The largest page. Pages are journaled with the file.
const PAGE_MAX: u64 = 128 * 1024;

/// Reads all options but `redirect_from`.
pub(super) fn read(section: &Section<'_>, path: &str, dir: &Path, out: &mut Report) -> HttpOptions {
    let strip_path = section.flag("strip_path", out);
    if strip_path && path.is_empty() {
        let problem = Diagnostic::new(span_of(section, "strip_path"), "`strip_path` needs `path`");
        out.push(problem.hint("add the path to remove, such as `path = \"/api\"`"));
    }
    let max_body = section.size("max_body", out);
    if let Some(At { value: 0, span }) = &max_body {
        let problem = Diagnostic::new(span.clone(), "`max_body` of 0 would refuse every body");
        out.push(problem.hint("use a size such as \"100M\", or remove the key for no limit"));
    }
    let timeout = section.duration("response_timeout", out);
    if let Some(At { value: Millis::ZERO, span }) = &timeout {
        let problem = Diagnostic::new(span.clone(), "`response_timeout` must be longer than 0s");
        out.push(problem.hint("use a duration such as \"60s\", or remove the key for no limit"));
    }
    HttpOptions {
        redirect_from: Vec::new(),
        basic_auth: login(section, out),
        sticky: section.flag("sticky", out),
        strip_path,
        buffer: section.flag("buffer", out),
        max_body: max_body.map(|size| size.value),
        response_timeout: timeout.map(|limit| limit.value),
        error_pages: error_pages(section, dir, out),
    }
}

fn login(section: &Section<'_>, out: &mut Report) -> Option<SecretRef> {
    let At { value, span } = section.text("basic_auth", out)?;
    let reference = value.parse().ok();
    if reference.is_none() {
        let problem = Diagnostic::new(span, "`basic_auth` must be a reference to a secret");
        let hint = "write \"env:SITE_LOGIN\", and set that variable to USER:PASSWORD";
        out.push(problem.label("value hidden").hint(hint).secret());
    }
    reference
}

fn error_pages(section: &Section<'_>, dir: &Path, out: &mut Report) -> BTreeMap<String, String> {
    let mut pages = BTreeMap::new();
    let Some(At { value: folder, span }) = section.text("error_pages", out) else { return pages };
    let before = out.len();
    for status in PAGES {
        let name = Path::new(folder).join(format!("{status}.html"));
        let problem = match page(&dir.join(&name)) {
            Ok(None) => continue,
            Ok(Some(html)) if html.len() as u64 > PAGE_MAX => "is larger than 128 KiB".to_owned(),
            Ok(Some(html)) => match String::from_utf8(html) {
                Ok(html) => {
                    pages.insert(status.to_owned(), html);
                    continue;
                }
                Err(_binary) => "is not in UTF-8".to_owned(),
            },
            Err(error) => format!("cannot be read: {error}"),
        };
        let message = format!("{:?} {problem}", name.to_string_lossy());
        let hint = "`error_pages` names a folder with pages of up to 128 KiB in UTF-8";
        out.push(Diagnostic::new(span.clone(), message).hint(hint));
        break;
    }
    if pages.is_empty() && out.len() == before {
        let message = format!("there is no error page in {folder:?}");
        let hint = format!("create 503.html there; pages are used for {}", PAGES.join(", "));
        out.push(Diagnostic::new(span, message).hint(hint));
    }
    pages
}

/// The start of a page, which is longer than the limit if the page is.
fn page(path: &Path) -> std::io::Result<Option<Vec<u8>>> {
    let Some(metadata) = if_found(path.metadata())? else { return Ok(None) };
    // Opening a pipe would block.
    if !metadata.is_file() {
        return Err(std::io::Error::other("it is not a file"));
    }
    let mut html = Vec::new();
    File::open(path)?.take(PAGE_MAX + 1).read_to_end(&mut html)?;
    Ok(Some(html))
}

/// Reads the `ingress` table of a service.
pub(super) fn native(section: &Section<'_>, out: &mut Report) -> NativeIngress {
    let table = section.sub("ingress", &keys::SERVICE_INGRESS, out);
    let annotations = table.text_map("annotations", out).into_iter();
    NativeIngress {
        retires_gateway: table.raw("gateway").is_some() && !table.flag("gateway", out),
        class: table.text("class", out).map(|class| class.value.to_owned()),
        annotations: annotations
            .map(|(name, text)| (name.value.into(), text.value.into()))
            .collect_tree(),
    }
}
