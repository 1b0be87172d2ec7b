//! Keeps from kubeadm's caller what only the added verbosity prints. That includes whole manifests, and nobody masks a job's output.

use joinder_model::event::upstream::klog;

#[derive(Default)]
pub(super) struct VerboseLineFilter {
    /// The beginning of a line that may be verbose.
    unfinished_line: Vec<u8>,
    /// Whether the last verbose line has announced more.
    is_within_entry: bool,
}

impl VerboseLineFilter {
    /// Returns what is left of the output so far. A prompt does not wait for the end of its line.
    pub(super) fn apply(&mut self, chunk: &[u8]) -> Vec<u8> {
        let bytes = [&std::mem::take(&mut self.unfinished_line), chunk].concat();

        let mut kept = Vec::new();
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            let may_be_verbose = line.starts_with(b"I") || self.continues_entry(line);
            if may_be_verbose && !line.ends_with(b"\n") {
                self.unfinished_line = line.to_vec();
            } else if !self.is_verbose(line) {
                kept.extend(line);
            }
        }
        kept
    }

    fn is_verbose(&mut self, line: &[u8]) -> bool {
        if let Some(('I', text)) = klog::split_header(&String::from_utf8_lossy(line)) {
            self.is_within_entry = text.trim_end().ends_with([':', '{', '<']);
            return true;
        }
        self.is_within_entry = self.continues_entry(line);
        self.is_within_entry
    }

    /// Such a line is part of a diff, a Corefile or an indented value.
    fn continues_entry(&self, line: &[u8]) -> bool {
        self.is_within_entry
            && line
                .first()
                .is_some_and(|first| b" \t\n+-@}".contains(first))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_kubeadm_always_prints_is_left_however_the_output_is_cut() {
        let output = r#"[upgrade/staticpods] Preparing for "kube-apiserver" upgrade
I0109 10:00:00.1 7 staticpods.go:230] Pod manifest files diff:
@@ -20 +20 @@
-    - --oidc-secret=hunter2
+    - --oidc-secret=hunter3

W0109 10:00:00.2 7 checks.go:1] a warning
I0109 10:00:00.3 7 token.go:229] waiting for token ID "abcdef"
  kubeadm join 10.0.0.1:6443
If you are sure, type [y/N]
[reset] Are you sure? [y/N]: "#;
        let lines: Vec<&str> = output.lines().collect();
        let expected = [0, 6, 8, 9, 10].map(|index| lines[index]).join("\n");

        for chunk_size in [1, 7, output.len()] {
            let mut filter = VerboseLineFilter::default();
            let chunks = output.as_bytes().chunks(chunk_size);
            let kept: Vec<u8> = chunks.flat_map(|chunk| filter.apply(chunk)).collect();
            assert_eq!(String::from_utf8(kept).unwrap(), expected);
        }
    }
}
