//! A checkout does not delete the data of another.

use super::support::Laptop;

#[test]
fn data_of_a_shared_uuid_is_deleted_only_on_purpose() {
    let laptop = Laptop::new(&format!(
        "uuid = '{}'\n[volume.files]\n[group.db]\nboot.volumes = ['files']\n\
         boot.command = ['sh', '-c', 'touch {{data}}/rows {{volume:files}}/rows; exec sleep 600']",
        uuid::Uuid::new_v4()
    ));
    let rows = || laptop.expect(0, "find ../levelhead -name rows").lines().count();
    let in_copy = |code, script: &str| laptop.expect(code, &format!("cd ../feature; {script}"));
    laptop.expect(0, "levelhead up --once --yes; cp -r . ../feature");
    assert!(in_copy(71, "levelhead dev").contains("/main uses the same run"));
    in_copy(0, "levelhead up --once --yes; levelhead down --yes");
    let reviewed = "$(levelhead down --volumes --dry-run | sed -n 's/^next: //p')";
    for script in ["levelhead rm db -vy", "levelhead volume delete files -y", reviewed] {
        assert!(in_copy(71, script).contains("/main uses"), "{script}");
    }
    assert!(laptop.expect(71, "levelhead down -vy").contains("/feature uses"));
    let refusal = in_copy(71, "levelhead down -vy");
    assert_eq!(rows(), 2);
    in_copy(0, refusal.rsplit('`').nth(1).unwrap());
    assert_eq!(rows(), 0);

    in_copy(0, "levelhead up --once --yes");
    laptop.expect(0, "rm -r ../feature; levelhead down -vy");
    assert_eq!(rows(), 0);
}
