//! `AppArmor`'s profile for curl allows only files in home and temporary directories, and also applies inside a node.

use regex::Regex;

use crate::files::files_below;
use crate::markdown::root;

const READABLE: [&str; 4] = ["/tmp/", "/root/", "$keys/", "<(cat"];

#[test]
fn no_shipped_command_gives_curl_a_key_that_it_may_not_read() {
    let file_flag = Regex::new(r#"--(?:cacert|cert|key) "?(\S+)"#).expect("a valid pattern");
    let directories = [
        "workflows",
        "docs",
        "src/core/steps",
        "src/core/checks",
        "src/tools/kinder",
        "src/core/diagnosis",
    ];

    let mut files = Vec::new();
    for path in directories
        .iter()
        .flat_map(|it| files_below(&root().join(it)))
    {
        // Images are no text.
        let text = std::fs::read_to_string(&path).unwrap_or_default();
        let calls = text.lines().filter_map(|line| line.split_once("curl -"));
        for (_, arguments) in calls {
            let flags = file_flag.captures_iter(arguments);
            files.extend(flags.map(|flag| (path.clone(), flag[1].to_owned())));
        }
    }

    assert!(!files.is_empty());
    files.retain(|(_, file)| !READABLE.iter().any(|start| file.starts_with(start)));
    assert!(files.is_empty(), "{files:#?}");
}
