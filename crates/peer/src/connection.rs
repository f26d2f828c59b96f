//! The read and write loops of an established peer connection.

use std::convert::Infallible;
use std::io;
use std::time::Duration;

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use strandline_env::Clock;

use crate::assembly::{Assembly, Message};
use crate::frame::{self, Kind, ProtocolError};
use crate::options::PeerOptions;
use crate::outbox::Outbox;

/// Buffer space reserved for one read, in bytes. The buffer only grows further as data arrives.
const READ_BYTES: usize = 16 << 10;

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum End {
    #[error("the other node closed the connection")]
    Closed,
    #[error("nothing was received for {0:?}")]
    Silent(Duration),
    #[error("the connection failed: {0}")]
    Io(#[from] io::Error),
    #[error("the other node violated the protocol: {0}")]
    Protocol(#[from] ProtocolError),
}

/// Sends the messages of `outbox`, and passes each received message to `receive`, until the connection ends.
pub(crate) async fn run<S: AsyncRead + AsyncWrite>(
    socket: S,
    outbox: &Outbox,
    max_message_bytes: usize,
    options: &PeerOptions,
    receive: impl FnMut(Message) -> Result<(), ProtocolError>,
) -> End {
    let (reader, writer) = tokio::io::split(socket);
    let assembly = Assembly::new(max_message_bytes);
    let Err(end) = tokio::select! {
        result = read(reader, assembly, &options.clock, options.silence_timeout, receive) => result,
        result = write(writer, outbox, &options.clock, options.ping_interval) => result,
    };
    end
}

async fn read(
    mut socket: impl AsyncRead + Unpin,
    mut assembly: Assembly,
    clock: &Clock,
    silence_timeout: Duration,
    mut receive: impl FnMut(Message) -> Result<(), ProtocolError>,
) -> Result<Infallible, End> {
    let mut buffer = BytesMut::new();
    loop {
        while let Some(frame) = frame::decode(&mut buffer)? {
            if frame.kind != Kind::Ping
                && let Some(message) = assembly.add(frame)?
            {
                receive(message)?;
            }
        }
        if buffer.is_empty() {
            // Release the buffer so that an idle connection does not hold the memory of a large
            // message.
            buffer = BytesMut::new();
        }
        buffer.reserve(READ_BYTES);
        match clock
            .timeout(silence_timeout, socket.read_buf(&mut buffer))
            .await
        {
            Err(_) => return Err(End::Silent(silence_timeout)),
            Ok(Ok(0)) => return Err(End::Closed),
            // TLS reports a closed socket in this way.
            Ok(Err(e)) if e.kind() == io::ErrorKind::UnexpectedEof => return Err(End::Closed),
            Ok(read) => read?,
        };
    }
}

async fn write(
    mut socket: impl AsyncWrite + Unpin,
    outbox: &Outbox,
    clock: &Clock,
    ping_interval: Duration,
) -> Result<Infallible, End> {
    loop {
        let next = clock.timeout(ping_interval, outbox.next()).await;
        let mut frames = next.unwrap_or_else(|_| ping());
        socket.write_all_buf(&mut frames).await?;
        socket.flush().await?;
    }
}

fn ping() -> BytesMut {
    let mut frames = BytesMut::new();
    frame::encode(0, Kind::Ping, true, &[], &mut frames);
    frames
}
