//! Checks linearizability: is there an order of a register's calls in which each read returns the last written value, and no call comes
//! before one that had already ended when it started? Uses the search of Wing and Gong (Testing and Verifying Concurrent Objects, 1993)
//! with Lowe's improvement (Testing for linearizability, 2017): states that were already visited are skipped.

use std::collections::HashSet;
use std::ops::ControlFlow;

use joinder_model::event::CallKind;

const MAX_SEARCH_STEPS: usize = 2_000_000;
/// For the visited states. A history without overlapping calls needs about 50 bytes for each call.
const MAX_SEARCH_BYTES: usize = 32 << 20;

/// A call; its times can have any unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Call {
    pub(super) kind: CallKind,
    /// The value written or read; `None` if a read found none.
    pub(super) value: Option<u64>,
    pub(super) began: u64,
    /// `None` if it may take effect at any later time, or never.
    pub(super) ended: Option<u64>,
}

impl Call {
    /// Returns the latest time at which the call can have taken effect. A call without an end has
    /// no such limit.
    fn latest_effect_time(self) -> u64 {
        self.ended.unwrap_or(u64::MAX)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum RegisterState {
    /// It may hold anything until the first read.
    Unknown,
    /// This value, or none.
    Holds(Option<u64>),
}

impl RegisterState {
    /// The key does not exist.
    pub(super) const ABSENT: Self = Self::Holds(None);

    /// Returns what the register holds after this call. Returns `None` if the call is impossible
    /// now, because it is a read that has returned another value than the register holds.
    fn after(self, call: Call) -> Option<Self> {
        match (call.kind, self) {
            (CallKind::Read, Self::Holds(value)) if value != call.value => None,
            _ => Some(Self::Holds(call.value)),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OrderSearch {
    /// There is a valid order.
    Found,
    /// No such order exists. The longest attempt failed at the call with this index.
    Stuck(usize),
    /// Unknown, because there are too many orders.
    TooLarge,
}

/// Whether the calls to one key are linearizable in this particular order, which is given as
/// indexes into `calls`. `initial` is what the key holds before them.
pub(super) fn is_valid_order(calls: &[Call], order: &[usize], initial: RegisterState) -> bool {
    let ordered_calls: Vec<Call> = order.iter().map(|&index| calls[index]).collect();
    respects_real_time(&ordered_calls) && reads_return_last_write(&ordered_calls, initial)
}

/// Whether this order agrees with real time: if one call had ended before another began, it must come first.
fn respects_real_time(ordered_calls: &[Call]) -> bool {
    let mut latest_start_so_far = 0;
    for call in ordered_calls {
        // This call had already ended when a call began that is placed before it.
        if call.latest_effect_time() < latest_start_so_far {
            return false;
        }
        latest_start_so_far = latest_start_so_far.max(call.began);
    }
    true
}

fn reads_return_last_write(ordered_calls: &[Call], initial: RegisterState) -> bool {
    let mut state = initial;
    for &call in ordered_calls {
        match state.after(call) {
            Some(next_state) => state = next_state,
            None => return false,
        }
    }
    true
}

/// Searches for an order in which the calls to one key are linearizable.
pub(super) fn search_order(calls: &[Call], initial: RegisterState) -> OrderSearch {
    Searcher::new(calls, initial).run()
}

/// Starts sort first, so that a call that starts when another one ends overlaps with it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum BoundaryKind {
    Start,
    End,
}

/// The start or the end of a call.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Boundary {
    time: u64,
    kind: BoundaryKind,
    call_index: usize,
}

/// Returns the start and the end of each call, sorted by time. A call that never ended gets an end
/// after all others.
fn sorted_boundaries(calls: &[Call]) -> Vec<Boundary> {
    let mut boundaries = Vec::new();
    for (call_index, call) in calls.iter().enumerate() {
        boundaries.push(Boundary {
            time: call.began,
            kind: BoundaryKind::Start,
            call_index,
        });
        boundaries.push(Boundary {
            time: call.latest_effect_time(),
            kind: BoundaryKind::End,
            call_index,
        });
    }
    boundaries.sort_unstable();
    boundaries
}

/// Where the two boundaries of a call are in a [`BoundaryList`].
#[derive(Clone, Copy, Default)]
struct BoundaryPositions {
    start: usize,
    end: usize,
}

/// Returns, for each call, where its start and its end (its boundaries) are in a [`BoundaryList`].
fn positions_by_call(boundaries: &[Boundary], call_count: usize) -> Vec<BoundaryPositions> {
    let mut positions = vec![BoundaryPositions::default(); call_count];
    // Position 0 is the list's empty head, so the numbers begin after it.
    for (position, boundary) in (FIRST_BOUNDARY..).zip(boundaries) {
        match boundary.kind {
            BoundaryKind::Start => positions[boundary.call_index].start = position,
            BoundaryKind::End => positions[boundary.call_index].end = position,
        }
    }
    positions
}

/// The position of the empty head of a [`BoundaryList`].
const HEAD: usize = 0;
/// The position of the earliest boundary in a [`BoundaryList`].
const FIRST_BOUNDARY: usize = 1;

/// The positions of the two neighbours of an item in a [`BoundaryList`].
#[derive(Clone, Copy)]
struct Links {
    previous: usize,
    next: usize,
}

/// The boundaries of the calls that are not ordered yet, by time, as a doubly linked list.
///
/// Position 0 is the head, positions 1 to `boundaries.len()` are the boundaries, and the one after them is the tail.
struct BoundaryList {
    boundaries: Vec<Boundary>,
    /// By position.
    links: Vec<Links>,
    positions_by_call: Vec<BoundaryPositions>,
}

impl BoundaryList {
    /// Builds a doubly linked list of the starts and ends of all calls (the boundaries), sorted by time.
    ///
    /// With one call, the positions are: 0 the empty head, 1 its start, 2 its end, 3 the empty tail.
    fn new(calls: &[Call]) -> Self {
        let boundaries = sorted_boundaries(calls);
        let tail = FIRST_BOUNDARY + boundaries.len();

        // Each position is linked to its two neighbours. At the two ends, the outer link points to the position itself.
        let mut links = Vec::new();
        for position in HEAD..=tail {
            let previous = if position == HEAD { HEAD } else { position - 1 };
            let next = if position == tail { tail } else { position + 1 };
            links.push(Links { previous, next });
        }

        Self {
            links,
            positions_by_call: positions_by_call(&boundaries, calls.len()),
            boundaries,
        }
    }

    /// Returns the boundary at this position of the list; `None` at the tail.
    fn get(&self, position: usize) -> Option<Boundary> {
        self.boundaries.get(position - FIRST_BOUNDARY).copied()
    }

    fn first_position(&self) -> usize {
        self.links[HEAD].next
    }

    fn position_after_start_of(&self, call_index: usize) -> usize {
        let start = self.positions_by_call[call_index].start;
        self.links[start].next
    }

    /// Returns the calls that start before the first end in the list. These few identify all calls that were removed:
    /// they are the other ones that start before that end.
    fn candidates(&self) -> Vec<usize> {
        let mut call_indexes = Vec::new();
        let mut position = self.first_position();
        while let Some(boundary) = self.get(position)
            && boundary.kind == BoundaryKind::Start
        {
            call_indexes.push(boundary.call_index);
            position = self.links[position].next;
        }
        call_indexes
    }

    /// Unlinks the start and the end of a call from the list. The two keep their own links, so that
    /// [`Self::restore`] can put them back.
    fn remove(&mut self, call_index: usize) {
        let BoundaryPositions { start, end } = self.positions_by_call[call_index];
        for position in [start, end] {
            let Links { previous, next } = self.links[position];
            self.links[previous].next = next;
            self.links[next].previous = previous;
        }
    }

    /// Links the start and the end of a call into the list again. Calls must be restored in the
    /// reverse order of their removal, because their own links are used.
    fn restore(&mut self, call_index: usize) {
        let BoundaryPositions { start, end } = self.positions_by_call[call_index];
        for position in [end, start] {
            let Links { previous, next } = self.links[position];
            self.links[previous].next = position;
            self.links[next].previous = position;
        }
    }
}

/// Two orders that lead to the same one of these have the same continuations.
#[derive(PartialEq, Eq, Hash)]
struct SearchState {
    candidates: Vec<usize>,
    key_value: RegisterState,
}

struct PlacedCall {
    call_index: usize,
    value_before: RegisterState,
}

/// A point at which an order could not be continued.
#[derive(Default)]
struct DeadEnd {
    /// How many calls were in the order.
    placed_count: usize,
    /// The call that had to come next, and could not.
    call_index: usize,
}

/// Builds an order call by call, and backtracks when it reaches the end of a call that is not in it.
struct Searcher<'a> {
    calls: &'a [Call],
    unplaced: BoundaryList,
    /// The position in `unplaced` that the search looks at next.
    cursor: usize,
    /// If no order exists, the user is told the call at which the longest attempt has failed.
    deepest_dead_end: DeadEnd,
    order: Vec<PlacedCall>,
    /// The register after the calls in `order`.
    key_value: RegisterState,
    visited: HashSet<SearchState>,
    visited_bytes: usize,
}

impl<'a> Searcher<'a> {
    /// Prepares the search for a linearizable order of these calls. The search walks by time through the starts and
    /// ends of the calls that it has not placed yet, and begins with the earliest. `initial` is what the key holds
    /// before the calls.
    fn new(calls: &'a [Call], initial: RegisterState) -> Self {
        let unplaced = BoundaryList::new(calls);
        Self {
            calls,
            cursor: unplaced.first_position(),
            unplaced,
            deepest_dead_end: DeadEnd::default(),
            order: Vec::new(),
            key_value: initial,
            visited: HashSet::new(),
            visited_bytes: 0,
        }
    }

    /// Searches for an order in which the calls to one key are linearizable, for at most `MAX_SEARCH_STEPS`.
    fn run(mut self) -> OrderSearch {
        for _ in 0..MAX_SEARCH_STEPS {
            if let ControlFlow::Break(result) = self.step() {
                return result;
            }
        }
        OrderSearch::TooLarge
    }

    /// Takes one step of the search for a linearizable order of the calls.
    ///
    /// The order is built call by call. To find the next one, `cursor` walks by time through the starts and ends of
    /// the calls that are not placed yet. Each start offers a candidate, and the first end closes the choice.
    fn step(&mut self) -> ControlFlow<OrderSearch> {
        // The walk only reaches the end of the list when all calls are placed.
        let Some(boundary) = self.unplaced.get(self.cursor) else {
            return ControlFlow::Break(OrderSearch::Found);
        };
        let call = self.calls[boundary.call_index];

        match boundary.kind {
            // A call that has started is a candidate for the next place in the order.
            BoundaryKind::Start => self.place_or_skip(boundary.call_index),
            // Calls that never ended sort last and need not take effect, so all necessary calls are placed.
            BoundaryKind::End if call.ended.is_none() => ControlFlow::Break(OrderSearch::Found),
            // No call that starts later may come before this one, so there are no more candidates.
            BoundaryKind::End => self.backtrack(boundary.call_index),
        }
    }

    /// Tries this call as the next one in the order that is being built. Ends the search if it has grown too large.
    ///
    /// `unplaced` lists by time the starts and ends of the remaining calls, and `cursor` points at the next one to
    /// try.
    fn place_or_skip(&mut self, call_index: usize) -> ControlFlow<OrderSearch> {
        let was_placed = self.try_place(call_index);
        if was_placed {
            // Calls that were skipped may fit now, so start again with the earliest remaining one.
            self.cursor = self.unplaced.first_position();
        } else {
            self.cursor = self.unplaced.position_after_start_of(call_index);
        }

        // `try_place` remembers every combination that it has tried, which takes memory.
        if self.visited_bytes > MAX_SEARCH_BYTES {
            return ControlFlow::Break(OrderSearch::TooLarge);
        }
        ControlFlow::Continue(())
    }

    /// Leaves a dead end of the search for a linearizable order: the call at `stuck_call_index` has to come next, but
    /// does not fit. Undoes the last choice, so that the search tries another call in its place.
    fn backtrack(&mut self, stuck_call_index: usize) -> ControlFlow<OrderSearch> {
        // If all orders fail, the user is told at which call the longest one was stuck.
        let placed_count = self.order.len();
        if placed_count >= self.deepest_dead_end.placed_count {
            self.deepest_dead_end = DeadEnd {
                placed_count,
                call_index: stuck_call_index,
            };
        }

        // If no choice is left to undo, all orders have failed.
        let Some(undone_call_index) = self.undo_last() else {
            return ControlFlow::Break(OrderSearch::Stuck(self.deepest_dead_end.call_index));
        };
        // Candidates are tried by their start times, so go on with the one that starts after the undone call.
        self.cursor = self.unplaced.position_after_start_of(undone_call_index);
        ControlFlow::Continue(())
    }

    /// Tries to append the call with this index to the order that is being built. Returns whether it was appended.
    fn try_place(&mut self, call_index: usize) -> bool {
        let Some(next_value) = self.key_value.after(self.calls[call_index]) else {
            // The call is a read of another value than the key holds.
            return false;
        };

        self.unplaced.remove(call_index);
        let is_first_visit = self.visit(SearchState {
            candidates: self.unplaced.candidates(),
            key_value: next_value,
        });
        if !is_first_visit {
            // Another order of the same calls has left the key with the same value, and was a dead end.
            self.unplaced.restore(call_index);
            return false;
        }

        self.order.push(PlacedCall {
            call_index,
            value_before: self.key_value,
        });
        self.key_value = next_value;
        true
    }

    /// Remembers a state, and returns whether it is new.
    fn visit(&mut self, state: SearchState) -> bool {
        let bytes = size_of::<SearchState>() + size_of_val(state.candidates.as_slice());
        let is_new = self.visited.insert(state);
        if is_new {
            self.visited_bytes += bytes;
        }
        is_new
    }

    /// Takes the last call out of the order that is being built, and returns its index. Returns
    /// `None` if the order is empty.
    fn undo_last(&mut self) -> Option<usize> {
        let PlacedCall {
            call_index,
            value_before,
        } = self.order.pop()?;
        self.key_value = value_before;
        self.unplaced.restore(call_index);
        Some(call_index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(value: u64, began: u64, ended: u64) -> Call {
        Call {
            kind: CallKind::Write,
            value: Some(value),
            began,
            ended: Some(ended),
        }
    }

    fn read(value: u64, began: u64, ended: u64) -> Call {
        Call {
            kind: CallKind::Read,
            value: (value > 0).then_some(value),
            began,
            ended: Some(ended),
        }
    }

    fn search_from_empty(calls: &[Call]) -> OrderSearch {
        search_order(calls, RegisterState::ABSENT)
    }

    #[test]
    fn only_overlapping_calls_may_be_reordered() {
        assert_eq!(search_from_empty(&[]), OrderSearch::Found);
        assert_eq!(
            search_from_empty(&[write(1, 0, 10), read(0, 5, 6), read(1, 7, 8)]),
            OrderSearch::Found,
            "in the middle of the write"
        );
        assert_eq!(
            search_from_empty(&[write(1, 0, 10), read(1, 5, 6), read(0, 7, 8)]),
            OrderSearch::Stuck(2),
            "and back again"
        );
        assert_eq!(
            search_from_empty(&[write(1, 0, 1), write(2, 2, 3), read(1, 4, 5)]),
            OrderSearch::Stuck(2),
            "it was overwritten"
        );
        assert_eq!(
            search_from_empty(&[write(1, 0, 4), write(2, 2, 3), read(1, 5, 6)]),
            OrderSearch::Found,
            "the writes overlap"
        );
        let both = [
            write(1, 0, 9),
            write(2, 0, 9),
            read(1, 10, 11),
            read(2, 12, 13),
        ];
        assert_eq!(
            search_from_empty(&both),
            OrderSearch::Stuck(3),
            "one of the two was the last"
        );
    }

    #[test]
    fn a_given_order_is_checked_for_values_and_times() {
        let calls = [write(1, 0, 9), write(2, 0, 9), read(1, 10, 11)];
        assert!(is_valid_order(&calls, &[1, 0, 2], RegisterState::ABSENT));
        assert!(
            !is_valid_order(&calls, &[0, 1, 2], RegisterState::ABSENT),
            "it reads what was overwritten"
        );
        let apart = [write(1, 0, 1), write(2, 2, 3), read(1, 4, 5)];
        assert!(
            !is_valid_order(&apart, &[1, 0, 2], RegisterState::ABSENT),
            "the first had ended"
        );
    }

    #[test]
    fn a_write_of_unknown_end_comes_at_any_later_time_or_never() {
        let without_end = Call {
            ended: None,
            ..write(1, 5, 0)
        };
        assert_eq!(
            search_from_empty(&[without_end, write(2, 6, 7), read(2, 8, 9), read(1, 50, 51)]),
            OrderSearch::Found
        );
        assert_eq!(
            search_from_empty(&[without_end, write(2, 6, 7), read(2, 8, 9)]),
            OrderSearch::Found
        );
        assert_eq!(
            search_from_empty(&[without_end, read(1, 1, 2)]),
            OrderSearch::Stuck(1),
            "but not before it was sent"
        );
    }

    #[test]
    fn the_first_read_determines_an_unknown_initial_value() {
        assert_eq!(
            search_order(&[read(7, 0, 1), read(7, 2, 3)], RegisterState::Unknown),
            OrderSearch::Found
        );
        assert_eq!(
            search_order(&[read(7, 0, 1), read(8, 2, 3)], RegisterState::Unknown),
            OrderSearch::Stuck(1)
        );
    }

    fn random_call(random: &mut fastrand::Rng, value_to_write: u64) -> Call {
        let began = random.u64(0..12);
        let has_ended = random.u8(0..5) > 0;
        let ended = has_ended.then(|| began + random.u64(1..6));

        if random.bool() {
            Call {
                kind: CallKind::Write,
                value: Some(value_to_write),
                began,
                ended,
            }
        } else {
            read(random.u64(0..7), began, ended.unwrap_or(began + 1))
        }
    }

    /// Whether `order` can be continued to a valid one, by trying every continuation.
    fn has_order_by_brute_force(
        calls: &[Call],
        order: &mut Vec<usize>,
        state: RegisterState,
    ) -> bool {
        let remaining: Vec<usize> = (0..calls.len())
            .filter(|index| !order.contains(index))
            .collect();
        let Some(first_end) = remaining
            .iter()
            .filter_map(|&index| calls[index].ended)
            .min()
        else {
            return true;
        };

        for index in remaining {
            if calls[index].began <= first_end
                && let Some(next_state) = state.after(calls[index])
            {
                order.push(index);
                let is_valid = has_order_by_brute_force(calls, order, next_state);
                order.pop();
                if is_valid {
                    return true;
                }
            }
        }
        false
    }

    #[test]
    fn the_search_agrees_with_brute_force() {
        let mut random = fastrand::Rng::with_seed(7);
        let mut with_order = 0;
        let mut without_order = 0;

        for _ in 0..2_000 {
            let calls: Vec<Call> = (1..=random.u64(1..7))
                .map(|value| random_call(&mut random, value))
                .collect();

            let has_order =
                has_order_by_brute_force(&calls, &mut Vec::new(), RegisterState::ABSENT);
            assert_eq!(
                search_from_empty(&calls) == OrderSearch::Found,
                has_order,
                "{calls:?}"
            );

            if has_order {
                with_order += 1;
            } else {
                without_order += 1;
            }
        }
        assert!(
            with_order > 200 && without_order > 200,
            "{with_order} {without_order}"
        );
    }

    #[test]
    fn handles_thousands_of_calls_and_gives_up_on_too_many_orders() {
        let many: Vec<Call> = (0..2_000)
            .flat_map(|n| {
                [
                    write(n + 1, n * 10, n * 10 + 9),
                    read(n + 1, n * 10 + 5, n * 10 + 12),
                ]
            })
            .collect();
        assert_eq!(search_from_empty(&many), OrderSearch::Found);
        // all concurrent, and a read that none of them explains
        let mut concurrent: Vec<Call> = (0..40).map(|n| write(n + 1, 0, 100)).collect();
        concurrent.push(read(99, 50, 60));
        assert_eq!(search_from_empty(&concurrent), OrderSearch::TooLarge);
    }
}
