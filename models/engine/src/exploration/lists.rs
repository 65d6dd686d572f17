//! List operations that are cheap to compile, for generic code that is instantiated for every
//! protocol.
//!
//! The equivalents in the standard library instantiate many more functions for each type.

use std::collections::BinaryHeap;

/// Equivalent to `items.into_iter().map(map).collect()`.
pub(crate) fn mapped<T, U>(
    items: impl IntoIterator<Item = T>,
    mut map: impl FnMut(T) -> U,
) -> Vec<U> {
    let items = items.into_iter();
    let mut list = Vec::with_capacity(items.size_hint().0);
    for item in items {
        list.push(map(item));
    }
    list
}

/// Equivalent to `sort_unstable`.
pub(crate) fn heapsort<T: Ord>(list: Vec<T>) -> Vec<T> {
    BinaryHeap::from(list).into_sorted_vec()
}

/// Puts the list into a uniformly random order. `below(n)` draws one of `0..n`. If each draw is 0, the list
/// stays as it is.
pub fn shuffle<T>(list: &mut [T], mut below: impl FnMut(u32) -> u32) {
    for index in 1..list.len() {
        let distance = below(index as u32 + 1);
        list.swap(index, index - distance as usize);
    }
}

/// All orders of the list, beginning with its own.
pub fn permutations<T: Copy>(list: &[T]) -> Vec<Vec<T>> {
    let Some((&last, rest)) = list.split_last() else { return vec![Vec::new()] };
    let mut orders = Vec::new();
    for shorter in permutations(rest) {
        for index in (0..list.len()).rev() {
            orders.push([&shorter[..index], &[last], &shorter[index..]].concat());
        }
    }
    orders
}
