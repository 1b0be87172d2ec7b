//! How writers number their writes, so that a reader can identify each write by its value.
//!
//! The number determines the key: most writes go to a unique key, some to registers that all writers share.
//! Numbers are assigned in the order in which calls begin, and never reused in a run.

/// Registers shared by all writers of etcd.
pub const REGISTER_COUNT: u64 = 4;
/// Every fifth write goes to a register.
const REGISTER_WRITE_INTERVAL: u64 = 5;
/// Maximum number of concurrent calls of one client.
pub const MAX_CALLS_IN_FLIGHT: u64 = 64;
/// Number of writers that a register's values can distinguish; a cluster has far fewer nodes.
const MAX_WRITERS: u64 = 1_000;

/// The key with which calls to the register in the API, a `ConfigMap`, are reported.
pub const API_REGISTER_KEY: &str = "config-map";
pub const REGISTER_PREFIX: &str = "register/";
const UNIQUE_KEY_PREFIX: &str = "own/";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedWrite {
    /// The key, without the run's prefix.
    pub key: String,
    pub value: u64,
}

/// The write that a register's value came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteOrigin {
    pub writer: u64,
    pub number: u64,
}

/// A key that is written only once, such as `own/cp-2/11`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UniqueKey<'a> {
    /// What all unique keys of its writer begin with: `own/cp-2/`.
    pub prefix: &'a str,
    /// The number of the write; 0 if the key does not end in a number.
    pub number: u64,
}

impl<'a> UniqueKey<'a> {
    /// Splits a key such as `own/cp-2/11` into its prefix and the number of the write. Returns `None` for a key with
    /// another beginning.
    pub fn parse(key: &'a str) -> Option<Self> {
        if !key.starts_with(UNIQUE_KEY_PREFIX) {
            return None;
        }

        let last_slash = key.rfind('/')?;
        let (prefix, number) = key.split_at(last_slash + 1);
        Some(Self {
            prefix,
            // Writes are numbered from 1, so 0 stands for a key without a valid number.
            number: number.parse().unwrap_or(0),
        })
    }
}

/// Chooses the key and value of a test client's write. The client runs on `node` and has the index `writer`, and
/// `number` counts its writes.
///
/// Most writes go to a key of their own, which later shows whether an acknowledged write was lost. Every fifth goes to
/// a register, one of a few keys that all clients overwrite. There the value encodes both `number` and `writer`, so
/// that [`origin_of`] can tell which write a reader has seen.
pub fn plan_write(node: &str, writer: u64, number: u64) -> PlannedWrite {
    if goes_to_register(number) {
        PlannedWrite {
            // `register_key` wraps around, so the registers take turns.
            key: register_key(number / REGISTER_WRITE_INTERVAL),
            value: register_value(WriteOrigin { writer, number }),
        }
    } else {
        PlannedWrite {
            key: format!("{}{number}", unique_key_prefix(node)),
            value: number,
        }
    }
}

/// Whether the write with this number has no unique key.
pub fn goes_to_register(number: u64) -> bool {
    number.is_multiple_of(REGISTER_WRITE_INTERVAL)
}

/// Whether [`plan_write`] gives this register that value for some write.
pub fn fits_register(key: &str, value: u64) -> bool {
    let number = origin_of(value).number;
    goes_to_register(number) && register_key(number / REGISTER_WRITE_INTERVAL) == key
}

/// The node whose writer has the unique keys with this prefix.
pub fn node_of_prefix(prefix: &str) -> &str {
    let node = prefix.strip_prefix(UNIQUE_KEY_PREFIX).unwrap_or(prefix);
    node.trim_end_matches('/')
}

/// The key of a register; `index` is taken modulo the number of registers.
pub fn register_key(index: u64) -> String {
    format!("{REGISTER_PREFIX}{}", index % REGISTER_COUNT)
}

pub fn unique_key_prefix(node: &str) -> String {
    format!("{UNIQUE_KEY_PREFIX}{node}/")
}

pub fn is_register(key: &str) -> bool {
    key.starts_with(REGISTER_PREFIX)
}

/// Encodes a write as one number: write 15 of writer 2 gives 15002.
fn register_value(origin: WriteOrigin) -> u64 {
    origin.number * MAX_WRITERS + origin.writer % MAX_WRITERS
}

/// Decodes a value that [`plan_write`] has made for a register.
pub fn origin_of(register_value: u64) -> WriteOrigin {
    WriteOrigin {
        writer: register_value % MAX_WRITERS,
        number: register_value / MAX_WRITERS,
    }
}

/// A value as it is stored: its number, padded to `size` bytes.
pub fn encode_value(value: u64, size: usize) -> String {
    let number = format!("{value} ");
    let padding = ".".repeat(size.saturating_sub(number.len()));
    number + &padding
}

/// The number that a value from [`encode_value`] begins with; `None` if it begins with none, so that joinder did not write it.
pub fn decode_value(bytes: &[u8]) -> Option<u64> {
    let digit_count = bytes
        .iter()
        .take_while(|byte| byte.is_ascii_digit())
        .count();
    let digits = std::str::from_utf8(&bytes[..digit_count]).ok()?;
    digits.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn registers_are_shared_and_their_values_are_not() {
        let keys: Vec<String> = (0..25)
            .map(|n| plan_write("cp-1", 1, n).key)
            .filter(|key| is_register(key))
            .collect();
        assert_eq!(
            keys,
            [
                "register/0",
                "register/1",
                "register/2",
                "register/3",
                "register/0"
            ]
        );
        assert_eq!(
            plan_write("cp-2", 2, 10),
            PlannedWrite {
                key: "register/2".into(),
                value: 10_002
            }
        );
        assert_eq!(
            origin_of(10_002),
            WriteOrigin {
                writer: 2,
                number: 10
            }
        );
        assert_eq!(
            plan_write("cp-2", 2, 11),
            PlannedWrite {
                key: "own/cp-2/11".into(),
                value: 11
            }
        );
    }

    #[test]
    fn a_value_is_padded_to_its_size_and_can_be_decoded() {
        assert_eq!(encode_value(7, 5), "7 ...");
        assert_eq!(encode_value(123_456, 2), "123456 ");
        for (text, value) in [
            ("7 ...", Some(7)),
            ("42", Some(42)),
            ("", None),
            ("x7", None),
            ("99999999999999999999", None),
        ] {
            assert_eq!(decode_value(text.as_bytes()), value, "{text}");
        }
    }
}
