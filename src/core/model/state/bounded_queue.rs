//! Queues of limited length, which keep the state small however long a run is.

use std::collections::VecDeque;

/// Appends an item. If the queue is full, its oldest item is removed and returned.
pub(super) fn push_bounded<T>(queue: &mut VecDeque<T>, item: T, max_len: usize) -> Option<T> {
    let dropped = if queue.len() == max_len {
        queue.pop_front()
    } else {
        None
    };
    queue.push_back(item);
    dropped
}
