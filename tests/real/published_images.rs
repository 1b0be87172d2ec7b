//! Images like those that kind and etcd publish, in an empty engine. `STAND_INS` names stand-ins that are built already.

use std::process::Command;

use crate::{assert_exit_code, binary, capacity};

#[test]
#[ignore = "needs an engine and joinder's images"]
fn an_ordinary_user_gets_an_image_in_each_way() {
    // Two control planes, and a second engine that unpacks images.
    let _room = capacity::reserve(3);

    let output = Command::new("scripts/verify")
        .args(["kindest", "--short"])
        .env("JOINDER", binary())
        .output()
        .expect("the script starts");

    assert_exit_code(&output, 0);
}
