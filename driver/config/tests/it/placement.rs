//! Placement rules that follow from a group's other keys.

use super::support::{HEAD, checked_on_docker};

#[test]
fn a_container_that_uses_its_data_only_to_verify_it_stays_with_that_data() {
    for (path, providers) in [("/srv", 0), ("{data}", 2)] {
        let text = format!(
            "{HEAD}[provider.a]\nkind = \"docker\"\n[provider.b]\nkind = \"docker\"\n\
             [group.db]\ncount = 1\nproviders = [\"a\", \"b\"]\nshape.image = \"db:1\"\n\
             boot.verify = [{{ command = [\"test\", \"-d\", \"{path}\"] }}]\n"
        );
        let loaded = checked_on_docker(&text).unwrap();
        let rules = &loaded.shape.placement().groups[&"db".parse().unwrap()];
        assert_eq!(rules.data_on.len(), providers, "{path}");
    }
}
