//! Checks the load of joinder's own clients.

use std::ops::RangeInclusive;

use joinder_model::workflow::{Findings, KeyPath, Load, Size};

/// Calls per second of one client.
const RATES: RangeInclusive<u32> = 1..=1_000;
/// A value must have room for its number.
const VALUE_SIZES: RangeInclusive<Size> = Size(16)..=Size(64 << 10);
const MAX_PRELOAD: Size = Size(1 << 30);
/// etcd takes requests of up to 1.5 MiB.
const PRELOAD_VALUE_SIZES: RangeInclusive<Size> = Size(16)..=Size(1 << 20);
/// More would not be written before `init` gives up.
const MAX_PRELOAD_KEYS: u64 = 1 << 18;
/// Of one writer. In an hour, that is a tenth of etcd's quota (2 GiB, since kubeadm sets none).
const MAX_BYTES_PER_SECOND: Size = Size(64 << 10);

/// Checks a workflow's `load`: the rate and the sizes with which joinder's own clients write to etcd during the run.
pub(super) fn check_load(load: &Load, findings: &mut Findings<'_>) {
    let path = KeyPath::default().key("load");
    if load.off {
        report_settings_of_disabled_load(load, &path, findings);
        return;
    }
    if !RATES.contains(&load.write_rate()) {
        let message = format!(
            "`rate` must be {} to {} calls per second",
            RATES.start(),
            RATES.end()
        );
        findings.report(&path.key("rate"), message);
        return;
    }

    check_value_size(load, &path.key("valueSize"), findings);

    check_preload(load, &path, findings);
}

fn check_preload(load: &Load, path: &KeyPath, findings: &mut Findings<'_>) {
    let value_path = path.key("preloadValueSize");
    let Some(preload) = load.preload else {
        if load.preload_value_size.is_some() {
            findings.report(&value_path, "`preloadValueSize` needs `preload`");
        }
        return;
    };

    let value_size = load.effective_preload_value_size();
    if preload > MAX_PRELOAD {
        findings.report(
            &path.key("preload"),
            format!("{preload} is more than {MAX_PRELOAD}"),
        );
    } else if !PRELOAD_VALUE_SIZES.contains(&value_size) {
        let (min, max) = PRELOAD_VALUE_SIZES.into_inner();
        findings.report(
            &value_path,
            format!("`preloadValueSize` must be {min} to {max}"),
        );
    } else if preload.bytes().div_ceil(value_size.bytes()) > MAX_PRELOAD_KEYS {
        let min_size = Size(preload.bytes().div_ceil(MAX_PRELOAD_KEYS));
        findings.report_with_help(
            &value_path,
            format!("{preload} in values of {value_size} are more than {MAX_PRELOAD_KEYS} keys"),
            format!("use values of more than {min_size}, or less data"),
        );
    }
}

/// Reports each setting of the test clients (`load`) as useless. This is for a workflow that has turned the clients
/// off.
fn report_settings_of_disabled_load(load: &Load, path: &KeyPath, findings: &mut Findings<'_>) {
    for (key, is_set) in [
        ("rate", load.rate.is_some()),
        ("valueSize", load.value_size.is_some()),
        ("preload", load.preload.is_some()),
        ("preloadValueSize", load.preload_value_size.is_some()),
    ] {
        if is_set {
            findings.report(
                &path.key(key),
                format!("`{key}` has no effect while the load is off"),
            );
        }
    }
}

/// Checks the size of the values that joinder's clients write: by itself, and that at their rate they do not fill
/// etcd's quota.
fn check_value_size(load: &Load, path: &KeyPath, findings: &mut Findings<'_>) {
    let value_size = load.effective_value_size();
    if !VALUE_SIZES.contains(&value_size) {
        let message = format!(
            "`valueSize` must be {} to {}",
            VALUE_SIZES.start(),
            VALUE_SIZES.end()
        );
        findings.report(path, message);
        return;
    }

    let bytes_per_write = value_size.bytes();
    let bytes_per_second = Size(bytes_per_write.saturating_mul(load.write_rate().into()));
    if bytes_per_second > MAX_BYTES_PER_SECOND {
        let message = format!(
            "each writer would write {bytes_per_second} per second, and etcd's store holds only 2GiB"
        );
        let help = format!(
            "keep rate × valueSize at {MAX_BYTES_PER_SECOND} or less; `preload` fills the store"
        );
        findings.report_with_help(path, message, help);
    }
}
