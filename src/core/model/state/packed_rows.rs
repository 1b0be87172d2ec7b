//! Rows of numbers for the histories that grow with a run. They are exact, and take a few bytes each.

use jiff::{SignedDuration, Timestamp};

use joinder_system::clock::Stamp;

/// A search unpacks up to this many rows.
const ROWS_PER_BLOCK: usize = 128;

/// Each number is stored as its difference from that in the previous row, in as few bytes as that needs.
#[derive(Clone, Debug, Default)]
pub(super) struct PackedRows<const N: usize> {
    blocks: Vec<Block<N>>,
    last: Option<[u64; N]>,
    len: usize,
}

#[derive(Clone, Debug)]
struct Block<const N: usize> {
    first: [u64; N],
    /// Those of the other rows, as the signed integers of Protocol Buffers.
    differences: Vec<u8>,
}

impl<const N: usize> PackedRows<N> {
    pub(super) fn push(&mut self, row: [u64; N]) {
        match (self.blocks.last_mut(), self.last) {
            (Some(block), Some(last)) if !self.len.is_multiple_of(ROWS_PER_BLOCK) => {
                for (number, previous) in row.into_iter().zip(last) {
                    write_difference(&mut block.differences, number.wrapping_sub(previous));
                }
            }
            (full_block, _) => {
                if let Some(block) = full_block {
                    block.differences = block.differences.as_slice().to_vec();
                }
                self.blocks.push(Block {
                    first: row,
                    differences: Vec::new(),
                });
            }
        }
        self.last = Some(row);
        self.len += 1;
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn last(&self) -> Option<[u64; N]> {
        self.last
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = [u64; N]> {
        self.blocks.iter().flat_map(Block::rows)
    }

    /// For rows that are sorted by their first number: all of them from some row before `key` on.
    pub(super) fn iter_from_before(&self, key: u64) -> impl Iterator<Item = [u64; N]> {
        let earlier_blocks = self.blocks.partition_point(|block| block.first[0] < key);
        let blocks = &self.blocks[earlier_blocks.saturating_sub(1)..];
        blocks.iter().flat_map(Block::rows)
    }
}

impl<const N: usize> Block<N> {
    fn rows(&self) -> impl Iterator<Item = [u64; N]> {
        let mut bytes = self.differences.iter();
        std::iter::successors(Some(self.first), move |previous| {
            let mut row = *previous;
            for number in &mut row {
                *number = number.wrapping_add(read_difference(&mut bytes)?);
            }
            Some(row)
        })
    }
}

/// The sign goes into the lowest bit. Each byte has seven bits, and its highest bit says that more follow.
fn write_difference(bytes: &mut Vec<u8>, difference: u64) {
    let mut rest = (difference << 1) ^ (difference >> 63).wrapping_neg();
    while rest >= 0x80 {
        bytes.push(rest.to_le_bytes()[0] | 0x80);
        rest >>= 7;
    }
    bytes.push(rest.to_le_bytes()[0]);
}

fn read_difference(bytes: &mut std::slice::Iter<'_, u8>) -> Option<u64> {
    let (mut bits, mut shift) = (0, 0);
    loop {
        let byte = *bytes.next()?;
        bits |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some((bits >> 1) ^ (bits & 1).wrapping_neg());
        }
        shift += 7;
    }
}

/// The monotonic time, and the offset of the wall clock, which hardly changes.
pub(super) fn pack_time(time: Stamp) -> [u64; 2] {
    let wall = i64::try_from(time.wall.as_nanosecond()).unwrap_or_default();
    [time.mono, wall.cast_unsigned().wrapping_sub(time.mono)]
}

pub(super) fn unpack_time(mono: u64, wall_offset: u64) -> Stamp {
    let wall = SignedDuration::from_nanos(mono.wrapping_add(wall_offset).cast_signed());
    Stamp {
        mono,
        wall: Timestamp::from_duration(wall).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pack<const N: usize>(rows: &[[u64; N]]) -> PackedRows<N> {
        let mut packed = PackedRows::default();
        for row in rows {
            packed.push(*row);
        }
        packed
    }

    #[test]
    fn any_rows_come_back_as_they_were() {
        let numbers = [0, 1, 63, 64, 127, 128, 1 << 32, 1 << 63, u64::MAX];
        let mut rows = Vec::new();
        for first in numbers {
            for second in numbers {
                rows.extend([[first, second], [second, first], [first, first]]);
            }
        }

        for count in [0, 1, ROWS_PER_BLOCK, ROWS_PER_BLOCK + 1, rows.len()] {
            let packed = pack(&rows[..count]);
            assert_eq!(packed.iter().collect::<Vec<_>>(), rows[..count]);
            assert_eq!(packed.len(), count);
        }
    }

    #[test]
    fn a_search_begins_shortly_before_its_key_even_if_that_repeats() {
        let rows: Vec<[u64; 1]> = (0..1_000).map(|index| [index / 3]).collect();
        let packed = pack(&rows);

        for key in 1..340 {
            let found = packed.iter_from_before(key);
            let earlier = found.take_while(|[number]| *number < key).count();
            assert!((1..=ROWS_PER_BLOCK).contains(&earlier), "{key}: {earlier}");
        }
    }

    #[test]
    fn a_counter_that_is_sampled_each_second_takes_half_of_its_size() {
        let rows: Vec<[u64; 2]> = (0..3_600)
            .map(|second| [second * 1_000_000_000, second * 250_000])
            .collect();

        let blocks = pack(&rows).blocks;
        let bytes: usize = blocks.iter().map(|block| block.differences.len()).sum();

        assert!(bytes <= size_of_val(rows.as_slice()) / 2, "{bytes}");
    }

    #[test]
    fn a_time_keeps_both_clocks() {
        let time = Stamp::now();
        let [mono, wall_offset] = pack_time(time);
        assert_eq!(unpack_time(mono, wall_offset), time);
    }
}
