//! The log format of Kubernetes' components.

/// klog prints a value that has line feeds as `err=<`, indented lines, and ` >`. If `line` belongs to such a value of `entry`, returns true,
/// and appends it unless the entry already has `enough_bytes`.
pub fn append_continuation(entry: &mut String, line: &str, enough_bytes: usize) -> bool {
    let is_value_open = entry
        .rsplit_once("=<")
        .is_some_and(|(_, value)| !value.contains(" >"));
    if !is_value_open || !line.starts_with([' ', '\t']) {
        return false;
    }

    let line = line.trim();
    if entry.len() < enough_bytes || line.starts_with('>') {
        entry.extend([" ", line]);
    }
    true
}

/// The level and the text of a line such as `E0104 06:45:46.470727     172 run.go:72] TEXT`.
pub fn split_header(line: &str) -> Option<(char, &str)> {
    let (header, text) = line.split_once("] ")?;
    let level = header
        .chars()
        .next()
        .filter(|level| "IWEF".contains(*level))?;
    let date = header.get(1..5)?;
    date.bytes()
        .all(|byte| byte.is_ascii_digit())
        .then_some((level, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_lines_of_an_open_value_are_appended() {
        let mut entry = r#"E0104 06:45:46.4 172 run.go:72] "command failed" err=<"#.to_owned();

        for line in ["\tfirst", "        second", "\tone too many", " >"] {
            assert!(append_continuation(&mut entry, line, 65), "{line}");
        }
        assert!(!append_continuation(&mut entry, "\tmain.go:12", 999));
        assert_eq!(
            split_header(&entry),
            Some(('E', r#""command failed" err=< first second >"#))
        );
        assert_eq!(split_header("[ALERT] no server"), None);
    }
}
