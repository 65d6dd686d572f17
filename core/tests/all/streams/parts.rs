//! The queue of stored segments.

use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};

use proptest::collection::vec;
use proptest::prelude::*;
use rumormill_contract::bytes::Bytes;
use rumormill_protocols::protocols::streams::{Content, Part, Parts};

proptest! {
    #[test]
    fn the_segment_queue_behaves_as_a_queue_without_blocks(changes in vec((0..5_u8, 1..40_u8), 0..30)) {
        let (mut parts, mut plain) = (Parts::default(), VecDeque::new());
        let steps = changes.iter().flat_map(|&(change, times)| (0..times).map(move |_| change));
        for (sequence, step) in (0..).zip(steps) {
            let part = Part { sequence, key: None, content: Content::Messages(Bytes::new()) };
            match step {
                0 => parts.shrink(),
                1 => {
                    parts.drop_oldest();
                    plain.pop_front();
                }
                2 => {
                    parts.drop_latest();
                    plain.pop_back();
                }
                _ => {
                    parts.push(part.clone());
                    plain.push_back(part);
                }
            }
            prop_assert_eq!(parts.len(), plain.len());
        }
        prop_assert!((0..=plain.len()).all(|index| parts.get(index) == plain.get(index)));
        let bytes = postcard::to_allocvec(&parts)?;
        prop_assert_eq!(&bytes, &postcard::to_allocvec(&plain)?);
        let (read, hasher): (Parts, _) = (postcard::from_bytes(&bytes)?, RandomState::new());
        prop_assert_eq!((hasher.hash_one(&read), &read), (hasher.hash_one(&parts), &parts));
    }
}

/// The few segments of a short queue would each keep a whole shared buffer in memory.
#[test]
fn segments_share_buffers_only_while_the_queue_is_long() {
    let part = |sequence| {
        let content = Content::Messages(vec![sequence as u8; 1000].into());
        Part { sequence, key: None, content }
    };
    let shared = |parts: &Parts| parts.iter().filter(|it| !it.bytes().is_unique()).count();
    for drop_one in [Parts::drop_oldest, Parts::drop_latest] {
        let mut parts = Parts::from_iter((0..1000).map(part));
        assert!(shared(&parts) > 700);
        (0..900).for_each(|_| drop_one(&mut parts));
        assert_eq!((parts.len(), shared(&parts)), (100, 0));
        assert!(parts.iter().all(|it| *it == part(it.sequence)));
    }
}

#[test]
fn a_promised_copy_is_made_although_segments_are_evicted_first() {
    let datagram = Bytes::from(vec![7; 1000]);
    let part = || Part { sequence: 0, key: None, content: Content::Messages(datagram.clone()) };
    let mut parts = Parts::default();
    while !parts.copies_next() {
        parts.push(part());
    }
    (0..2).for_each(|_| parts.drop_oldest());
    parts.push(part());
    let latest = parts.iter().next_back().expect("the queue is long");
    assert_ne!(latest.bytes().as_ptr(), datagram.as_ptr());
}
