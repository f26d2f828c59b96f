//! Refreshes the load of clients in a terminal, until the user ends it.

use std::io;
use std::pin::pin;
use std::time::Duration;

use strandline_client::{Client, RequestMode, Router, To};
use strandline_env::stop_or_hangup_signal;
use strandline_reports::clients::{ClientQuery, Clients, DescribeClients, Dimension, Order};
use strandline_text::printable;
use tokio::signal::unix::{SignalKind, signal};

use crate::admin::clients::layout;
use crate::admin::clients::terminal::Terminal;
use crate::admin::requests;
use crate::table::time;

const INTERVAL: Duration = Duration::from_secs(2);
const CTRL_C: u8 = 3;
const ORDERS: [(Order, &str); 8] = [
    (Order::Bytes, "bytes"),
    (Order::BytesIn, "bytes in"),
    (Order::BytesOut, "bytes out"),
    (Order::Requests, "requests"),
    (Order::Errors, "errors"),
    (Order::Throttle, "throttle"),
    (Order::Bucket, "bucket"),
    (Order::Connections, "connections"),
];
const GROUPINGS: [&[Dimension]; 5] = [
    &Dimension::CLIENT,
    &[Dimension::User],
    &[Dimension::ClientId],
    &[Dimension::Host],
    &[Dimension::Topic],
];

/// The last view that has arrived.
struct Shown {
    view: Clients,
    query: ClientQuery,
    /// Why the last refresh has failed.
    failure: Option<String>,
}

/// Shows `view`, and then newer answers to the query. Fails if the terminal does.
pub(super) async fn show(router: &Router, mut query: ClientQuery, view: Clients) -> io::Result<()> {
    let mut stop = pin!(stop_or_hangup_signal());
    let mut resized = signal(SignalKind::window_change())?;
    let mut terminal = Terminal::enter()?;
    let mut shown = Shown {
        view,
        query: query.clone(),
        failure: None,
    };
    let ask = |query: &ClientQuery, pause: Duration| {
        let call = DescribeClients(query.clone());
        Box::pin(async move {
            router.clock().sleep(pause).await;
            // Retries would print over the screen. The next refresh is the retry.
            requests::send(router, To::Any, &call, RequestMode::Plain).await
        })
    };
    let mut answer = ask(&query, INTERVAL);
    loop {
        let screen = layout::screen(&shown.view, &shown.query, &shown.heading(), terminal.size());
        terminal.draw(&screen)?;
        tokio::select! {
            () = &mut stop => return Ok(()),
            _ = resized.recv() => {}
            key = terminal.key() => {
                match key {
                    b'q' | b'Q' | CTRL_C => return Ok(()),
                    b's' => query.order = after(&ORDERS, |(order, _)| *order == query.order).0,
                    b'g' => query.by = after(&GROUPINGS, |by| *by == query.by).to_vec(),
                    _ => continue,
                }
                answer = ask(&query, Duration::ZERO);
            }
            result = &mut answer => {
                match result {
                    Ok(view) => shown = Shown { view, query: query.clone(), failure: None },
                    Err(error) => shown.failure = Some(error.to_string()),
                }
                answer = ask(&query, INTERVAL);
            }
        }
    }
}

impl Shown {
    fn heading(&self) -> String {
        let time = time(Some(self.view.as_of_ms));
        if let Some(failure) = &self.failure {
            let failure = printable::text(failure.as_bytes());
            return format!("OUT OF DATE since {time}: {failure}");
        }
        let order = ORDERS.iter().find(|(order, _)| *order == self.query.order);
        let order = order.map_or("", |(_, name)| name);
        format!("{time}  sorted by {order}  keys: s sort, g group, q quit")
    }
}

/// Returns the choice that follows the current one.
fn after<T: Copy, const N: usize>(choices: &[T; N], is_current: impl Fn(&T) -> bool) -> T {
    let position = choices.iter().position(is_current);
    choices[position.map_or(0, |position| (position + 1) % N)]
}
