//! The send queue of a peer connection.
//!
//! Messages are sent round-robin, one chunk at a time, so large messages do not block small
//! messages. The queue needs no size limit, because the number of requests in flight is limited.

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit};

use crate::frame::{self, CHUNK_BYTES, Kind};

/// Maximum number of multi-chunk messages in transfer per direction.
pub(crate) const MAX_IN_TRANSFER: usize = 4;
/// Frames are combined into writes of about this many bytes.
const COALESCE_BYTES: usize = 64 << 10;

/// The outgoing messages of a connection.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    queue: Mutex<Queue>,
    added: Notify,
}

#[derive(Debug, Default)]
struct Queue {
    /// The messages being sent round-robin, each with the number of bytes sent so far.
    sending: VecDeque<(Outgoing, usize)>,
    /// Large messages that wait for another large message to finish.
    waiting: VecDeque<Outgoing>,
    /// Number of large messages in `sending`.
    in_transfer: usize,
}

/// A message to send.
#[derive(Debug)]
pub(crate) struct Outgoing {
    pub(crate) id: u64,
    pub(crate) kind: Kind,
    pub(crate) body: Bytes,
    /// For a response, the request's in-flight permit. Released before the last chunk is written.
    pub(crate) permit: Option<OwnedSemaphorePermit>,
}

impl Outgoing {
    fn is_large(&self) -> bool {
        self.body.len() > CHUNK_BYTES
    }
}

impl Outbox {
    pub(crate) fn push(&self, message: Outgoing) {
        self.queue.lock().push(message);
        self.added.notify_one();
    }

    /// Waits for messages, and returns the next frames. Only one task may call this.
    pub(crate) async fn next(&self) -> BytesMut {
        loop {
            let frames = self.queue.lock().take();
            if !frames.is_empty() {
                return frames;
            }
            self.added.notified().await;
        }
    }
}

impl Queue {
    fn push(&mut self, message: Outgoing) {
        if message.is_large() {
            if self.in_transfer == MAX_IN_TRANSFER {
                self.waiting.push_back(message);
                return;
            }
            self.in_transfer += 1;
        }
        self.sending.push_back((message, 0));
    }

    fn take(&mut self) -> BytesMut {
        let mut frames = BytesMut::new();
        while frames.len() < COALESCE_BYTES
            && let Some((message, sent)) = self.sending.pop_front()
        {
            self.take_chunk(message, sent, &mut frames);
        }
        frames
    }

    fn take_chunk(&mut self, message: Outgoing, sent: usize, frames: &mut BytesMut) {
        let end = message.body.len().min(sent + CHUNK_BYTES);
        let is_last = end == message.body.len();
        let chunk = &message.body[sent..end];
        frame::encode(message.id, message.kind, is_last, chunk, frames);
        if !is_last {
            self.sending.push_back((message, end));
            return;
        }
        if message.is_large() {
            self.in_transfer -= 1;
            if let Some(next) = self.waiting.pop_front() {
                self.push(next);
            }
        }
        drop(message.permit);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn push(queue: &mut Queue, id: u64, bytes: usize) {
        queue.push(Outgoing {
            id,
            kind: Kind::Request,
            body: vec![id as u8; bytes].into(),
            permit: None,
        });
    }

    /// Drains the queue. Returns the frame ids of each write.
    fn take_all(queue: &mut Queue) -> Vec<Vec<u64>> {
        let mut all = Vec::new();
        loop {
            let mut frames = queue.take();
            let mut ids = Vec::new();
            while let Some(frame) = frame::decode(&mut frames).unwrap() {
                ids.push(frame.id);
            }
            if ids.is_empty() {
                return all;
            }
            all.push(ids);
        }
    }

    #[test]
    fn a_small_message_is_sent_between_the_chunks_of_large_ones() {
        let mut queue = Queue::default();
        push(&mut queue, 1, 3 * CHUNK_BYTES);
        push(&mut queue, 2, 2 * CHUNK_BYTES);
        queue.take();
        push(&mut queue, 3, 10);
        push(&mut queue, 4, CHUNK_BYTES);
        let expected = [vec![2], vec![1], vec![3, 4], vec![2], vec![1]];
        assert_eq!(take_all(&mut queue), expected);
    }

    #[test]
    fn a_fifth_large_message_waits_for_one_of_the_first_four() {
        let mut queue = Queue::default();
        for id in 1..=5 {
            push(&mut queue, id, CHUNK_BYTES + 1);
        }
        push(&mut queue, 6, 0);
        let expected = [
            vec![1],
            vec![2],
            vec![3],
            vec![4],
            vec![6, 1, 2, 3, 4, 5],
            vec![5],
        ];
        assert_eq!(take_all(&mut queue), expected);
    }
}
