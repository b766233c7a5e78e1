//! Hold codes and the sections of `docs/reference/holds.md` match one to one.

use std::collections::BTreeMap;

use reconciler_core::hold::HoldCode;

const PAGE: &str = include_str!("../../../../docs/reference/holds.md");

#[test]
fn every_hold_code_has_exactly_one_section() {
    let sections = PAGE.split("\n## `").skip(1).map(|text| text.split_once("`\n").unwrap());
    assert_eq!(sections.clone().count(), HoldCode::ALL.len());
    let sections: BTreeMap<_, _> = sections.collect();
    for code in HoldCode::ALL {
        let code = code.as_str();
        let text = sections.get(code).unwrap_or_else(|| panic!("{code} has no section"));
        assert!(text.contains("`release "), "{code} does not say what a release does");
    }
}
