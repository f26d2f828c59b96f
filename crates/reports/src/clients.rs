//! What each client does to the cluster: the counts, their window, and the views of `strandline top`.
//!
//! A connection counts into its own [`Tally`], and settles it in the broker's [`Ledger`] once per slice of time.
//! The ledger answers a [`ClientQuery`] with a [`Clients`] view, and the views of all brokers are merged.

mod connections;
mod counts;
mod delays;
mod key;
mod largest;
mod ledger;
mod query;
mod tally;
#[cfg(test)]
mod tests;
mod view;

pub use connections::{Connections, Disconnection, OpenConnection};
pub use counts::Counts;
pub use delays::{ClientDelays, Delay, Readers};
pub use key::{Dimension, Key};
pub use ledger::{Ledger, OpenClient};
pub use query::{ClientQuery, MAX_CLIENT_ROWS, Order, Selection};
pub use tally::{Records, ServedRequest, Tally};
pub use view::{ClientNames, ClientRow, ClientUsage, Clients};

strandline_calls::calls! {
    /// Reports the recent load of the cluster's clients.
    pub DescribeClients(ClientQuery) -> Clients, "describe_clients";
    /// Lists the open connections of clients.
    pub ListConnections(Selection) -> Connections, "list_connections";
    /// Closes connections of clients on all brokers.
    pub Disconnect(Disconnection) -> Connections, "disconnect_clients";
}
