//! Numbers of bytes as text.

/// Prefixes with powers of two, the larger ones first.
pub const BINARY_PREFIXES: [(&str, u64); 4] = [
    ("Ti", 1 << 40),
    ("Gi", 1 << 30),
    ("Mi", 1 << 20),
    ("Ki", 1 << 10),
];

/// Formats a size in the largest unit that fits, as a workflow would write it: `512B`, `300MiB`, `1.8GiB`. It is rounded down.
pub fn human_size(bytes: u64) -> String {
    let largest_unit = BINARY_PREFIXES
        .into_iter()
        .find(|(_, factor)| bytes >= *factor);
    let Some((prefix, factor)) = largest_unit else {
        return format!("{bytes}B");
    };
    if bytes.is_multiple_of(factor) {
        return format!("{}{prefix}B", bytes / factor);
    }

    let tenths = u128::from(bytes) * 10 / u128::from(factor);
    format!("{}.{}{prefix}B", tenths / 10, tenths % 10)
}
