//! Combines queries from many tasks into few requests per broker. While one request is in flight,
//! new queries wait and share the next request.
//!
//! There is no background task. One of the waiting callers sends the request for all of them.
//!
//! **Cancellation**: if that caller is dropped, the other queries in its request get no reply, and
//! their callers must retry.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_types::BrokerId;
use tokio::sync::oneshot;

/// A query and the channel for its reply.
type Pending<Q, A> = (Q, oneshot::Sender<A>);

/// The pending queries for one broker.
#[derive(Debug)]
struct Bundle<Q, A> {
    /// At most one query per caller. Queries of dropped callers remain until the next request.
    waiting: Mutex<Vec<Pending<Q, A>>>,
    /// Held by the caller that sends a request.
    turn: tokio::sync::Mutex<()>,
}

/// The pending queries for all brokers.
#[derive(Debug)]
pub(crate) struct Bundles<Q, A> {
    by_broker: Mutex<HashMap<BrokerId, Arc<Bundle<Q, A>>>>,
    /// Maximum number of queries in one request.
    max_queries: usize,
}

impl<Q, A> Bundles<Q, A> {
    pub(crate) fn new(max_queries: usize) -> Self {
        Self {
            by_broker: Mutex::default(),
            max_queries,
        }
    }

    /// Sends a query to a broker and returns the reply, or `None` if the outcome is unknown. `send`
    /// must send its queries in one request and return the replies in the same order.
    pub(crate) async fn submit<F: Future<Output = Vec<A>>>(
        &self,
        broker: BrokerId,
        query: Q,
        send: impl Fn(Vec<Q>) -> F,
    ) -> Option<A> {
        let bundle = self.bundle(broker);
        let (reply, mut receiver) = oneshot::channel();
        bundle.waiting.lock().push((query, reply));
        loop {
            let turn = tokio::select! {
                biased;
                reply = &mut receiver => return reply.ok(),
                turn = bundle.turn.lock() => turn,
            };
            let (queries, callers) = bundle.take(self.max_queries);
            // The list can be empty if the reply arrived just as this caller got the lock.
            if !queries.is_empty() {
                let replies = send(queries).await;
                for (caller, reply) in callers.into_iter().zip(replies) {
                    // The caller may have been dropped.
                    let _ = caller.send(reply);
                }
            }
            drop(turn);
        }
    }

    fn bundle(&self, broker: BrokerId) -> Arc<Bundle<Q, A>> {
        let mut all = self.by_broker.lock();
        let bundle = all.entry(broker).or_insert_with(|| {
            Arc::new(Bundle {
                waiting: Mutex::default(),
                turn: tokio::sync::Mutex::default(),
            })
        });
        Arc::clone(bundle)
    }
}

impl<Q, A> Bundle<Q, A> {
    /// Removes and returns the oldest queries whose callers are still waiting.
    fn take(&self, max_queries: usize) -> (Vec<Q>, Vec<oneshot::Sender<A>>) {
        let mut waiting = self.waiting.lock();
        waiting.retain(|(_, caller)| !caller.is_closed());
        let count = waiting.len().min(max_queries);
        waiting.drain(..count).unzip()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};

    use futures::future::join_all;
    use tokio::sync::Semaphore;

    use super::*;

    const BROKER: BrokerId = BrokerId(1);

    #[tokio::test]
    async fn waiting_queries_share_a_request() {
        let bundles = Bundles::new(100);
        let requests = RefCell::new(Vec::new());
        let send = |queries: Vec<i32>| {
            requests.borrow_mut().push(queries.len());
            async move {
                tokio::task::yield_now().await;
                queries.into_iter().map(|query| query * 2).collect()
            }
        };
        let asked = (0..250).map(|query| bundles.submit(BROKER, query, send));
        let replies = join_all(asked).await;
        assert!(replies.into_iter().eq((0..250).map(|i| Some(i * 2))));
        // The first query is sent immediately.
        assert_eq!(*requests.borrow(), [1, 100, 100, 49]);
    }

    #[tokio::test]
    async fn dropped_caller_is_skipped_and_does_not_block_others() {
        let bundles = Bundles::new(100);
        let gate = Semaphore::new(0);
        let sent = Cell::new(0);
        let send = |queries: Vec<i32>| {
            sent.set(sent.get() + queries.len());
            async {
                let _pass = gate.acquire().await;
                queries
            }
        };
        {
            let mut first = std::pin::pin!(bundles.submit(BROKER, 1, send));
            let mut second = std::pin::pin!(bundles.submit(BROKER, 2, send));
            assert!(futures::poll!(&mut first).is_pending());
            assert!(futures::poll!(&mut second).is_pending());
        }
        gate.add_permits(1);
        assert_eq!(bundles.submit(BROKER, 3, send).await, Some(3));
        assert_eq!(sent.get(), 2);
    }

    #[tokio::test]
    async fn missing_reply_returns_none() {
        let bundles = Bundles::<i32, i32>::new(100);
        let nothing = |_| std::future::ready(Vec::new());
        assert_eq!(bundles.submit(BROKER, 1, nothing).await, None);
    }
}
