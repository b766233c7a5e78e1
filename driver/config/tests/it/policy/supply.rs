//! The `[supply]` table.

use crate::support::{HEAD, WEB, checked, problems};

const SIGNED: &str = "[supply.signature]\nkeys = ['a.pub']\n";

#[test]
fn a_policy_that_asks_for_nothing_leaves_the_shape_unchanged() {
    let shape = |more: &str| checked(&format!("{HEAD}{WEB}{more}")).unwrap().shape;
    assert_eq!(shape("[supply]\nimages = 'tags'\n").run_settings(), shape("").run_settings());
    assert_eq!(shape(&format!("{SIGNED}[supply.sbom]\n")).supply().sbom.len(), 2);
}

#[test]
fn a_policy_that_cannot_work_is_invalid() {
    let scanned = format!("{SIGNED}[supply.vulnerabilities]\nmax_severity = 'low'\n");
    let regexp = "[[supply.signature.identity]]\nissuer = 'i'\nsubject_regexp = '.*'\n";
    let exception = "[[supply.vulnerabilities.exception]]\nid = 'X'\n";
    for (table, message) in [
        ("[supply]\nimages = 'digest'\n".to_owned(), "unknown value `digest`"),
        ("[supply.sbom]\n".to_owned(), "needs [supply.signature]"),
        ("[supply.signature]\n".to_owned(), "no signer is trusted"),
        (format!("{SIGNED}threshold = 2\n"), "`threshold` is too large"),
        (format!("{SIGNED}threshold = 2\n{regexp}"), "could count twice"),
        (format!("{SIGNED}[supply.provenance]\nbuilders = []\n"), "`builders` is empty"),
        (format!("{scanned}{exception}expires = 2030-01-31\n"), "`reason` is missing"),
        (format!("{scanned}{exception}reason = 'r'\nexpires = 'soon'\n"), "is not a date"),
    ] {
        let found = format!("{:?}", problems(&format!("{HEAD}{WEB}{table}")));
        assert!(found.contains(message), "{table}: {found}");
    }
}
