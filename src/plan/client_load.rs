//! The load of joinder's own clients.

use crate::workflow::{Findings, Load, Path, Size};

/// Allowed calls per second of one client.
const RATES: std::ops::RangeInclusive<u32> = 1..=1_000;
/// Allowed sizes of a value; its number must fit.
const VALUES: (Size, Size) = (Size(16), Size(64 << 10));
/// Most bytes per second of one writer: in an hour a tenth of etcd's quota (2 GiB, since kubeadm sets none).
const FLOW: u64 = 64 << 10;
const PRELOADS: (Size, Size) = (Size(10 << 20), Size(1 << 30));

/// Checks the file's `load`.
pub(super) fn check(load: &Load, findings: &mut Findings<'_>) {
    let path = Path::default().key("load");
    if load.off {
        let others = [
            ("rate", load.rate.is_some()),
            ("valueSize", load.value_size.is_some()),
            ("preload", load.preload.is_some()),
        ];
        for (key, _) in others.iter().filter(|(_, there)| *there) {
            findings.wrong(
                &path.key(key),
                format!("`{key}` has no effect while the load is off"),
            );
        }
        return;
    }
    if !RATES.contains(&load.writes()) {
        findings.wrong(
            &path.key("rate"),
            format!(
                "`rate` must be {} to {} calls per second",
                RATES.start(),
                RATES.end()
            ),
        );
        return;
    }
    let value = load.value();
    let flow = value.0.saturating_mul(load.writes().into());
    if value < VALUES.0 || value > VALUES.1 {
        findings.wrong(
            &path.key("valueSize"),
            format!("`valueSize` must be {} to {}", VALUES.0, VALUES.1),
        );
    } else if flow > FLOW {
        let what = format!(
            "each writer would write {} per second, and etcd's store holds only 2GiB",
            Size(flow)
        );
        findings.wrong_with(
            &path.key("valueSize"),
            what,
            format!(
                "keep rate × valueSize at {} or less; `preload` fills the store",
                Size(FLOW)
            ),
        );
    }
    if let Some(preload) = load
        .preload
        .filter(|preload| *preload < PRELOADS.0 || *preload > PRELOADS.1)
    {
        findings.wrong(
            &path.key("preload"),
            format!("{preload} is not between {} and {}", PRELOADS.0, PRELOADS.1),
        );
    }
}
