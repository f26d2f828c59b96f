//! An HTTP server that sends scripted responses and records the requests.

use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::{Bucket, BucketOptions, Environment, RetryPolicies};

#[derive(Debug, Clone)]
pub(super) enum Reply {
    /// Sends these bytes and closes the connection.
    Raw(String),
    /// Sends nothing until the client closes the connection.
    Hang,
}

pub(super) fn reply(status: u16, body: &str) -> Reply {
    with_headers(status, "", body)
}

/// Returns a response with the headers of an object.
pub(super) fn object(body: &str) -> Reply {
    with_headers(200, "etag: \"e\"\r\n", body)
}

pub(super) fn error(status: u16, code: &str) -> Reply {
    let body = format!("<?xml version=\"1.0\"?>\n<Error><Code>{code}</Code></Error>");
    reply(status, &body)
}

pub(super) fn with_headers(status: u16, headers: &str, body: &str) -> Reply {
    let len = body.len();
    Reply::Raw(format!(
        "HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {len}\r\n\
         last-modified: Thu, 01 Jan 2026 00:00:00 GMT\r\n{headers}\r\n{body}"
    ))
}

#[derive(Default)]
pub(super) struct Server {
    pub(super) endpoint: String,
    script: Mutex<Vec<(String, Reply)>>,
    requests: Mutex<Vec<String>>,
    pub(super) bodies: Mutex<Vec<String>>,
}

impl Server {
    pub(super) async fn start() -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = Arc::new(Self {
            endpoint: format!("http://{}", listener.local_addr().unwrap()),
            ..Self::default()
        });
        let shared = Arc::clone(&server);
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(Arc::clone(&shared).serve(socket));
            }
        });
        server
    }

    /// Returns `variables`, and those that make this server EC2's metadata server and STS.
    pub(super) fn environment(&self, variables: &[(&str, &str)]) -> Environment {
        let sts = format!("{}/sts", self.endpoint);
        let services = [
            ("AWS_EC2_METADATA_SERVICE_ENDPOINT", &*self.endpoint),
            ("AWS_ENDPOINT_URL_STS", &sts),
        ];
        services.iter().chain(variables).copied().collect()
    }

    /// Opens a bucket on this server.
    pub(super) fn open(&self, url: &str, change: impl FnOnce(&mut BucketOptions)) -> Arc<Bucket> {
        let azure = format!(
            "AccountName=a;AccountKey=a2V5cw==;BlobEndpoint={}/",
            self.endpoint
        );
        let variables = [
            ("AWS_ENDPOINT_URL", &*self.endpoint),
            ("AWS_ACCESS_KEY_ID", "id"),
            ("AWS_SECRET_ACCESS_KEY", "secret"),
            ("GOOGLE_BEARER_TOKEN", "token"),
            ("AZURE_STORAGE_CONNECTION_STRING", &azure),
        ];
        let mut options = BucketOptions {
            retry: RetryPolicies::eager(),
            environment: self.environment(&variables),
            ..BucketOptions::default()
        };
        options.gcs.endpoint = Some(self.endpoint.clone());
        change(&mut options);
        Bucket::open(url, options, &mut Registry::default()).unwrap()
    }

    /// Plans the responses to the next requests whose head contains `part`. Others get a 403.
    pub(super) fn on(&self, part: &str, replies: impl IntoIterator<Item = Reply>) {
        let steps = replies.into_iter().map(|reply| (part.to_owned(), reply));
        self.script.lock().extend(steps);
    }

    /// Returns the heads of the requests that contain `part`.
    pub(super) fn requests(&self, part: &str) -> Vec<String> {
        let mut all = self.requests.lock().clone();
        all.retain(|head| head.contains(part));
        all
    }

    async fn serve(self: Arc<Self>, socket: TcpStream) -> std::io::Result<()> {
        let mut socket = BufReader::new(socket);
        let mut head = String::new();
        while socket.read_line(&mut head).await? > 2 {}
        let len = head
            .lines()
            .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let mut body = vec![0; len.unwrap_or(0)];
        socket.read_exact(&mut body).await?;
        self.bodies
            .lock()
            .push(String::from_utf8_lossy(&body).into());
        match self.reply_to(head) {
            Reply::Raw(text) => socket.write_all(text.as_bytes()).await,
            Reply::Hang => socket.read_u8().await.map(drop),
        }
    }

    fn reply_to(&self, head: String) -> Reply {
        let mut script = self.script.lock();
        let step = script.iter().position(|(part, _)| head.contains(part));
        self.requests.lock().push(head);
        step.map_or_else(|| error(403, "AccessDenied"), |at| script.remove(at).1)
    }
}

/// Starts a server with the bucket `b` and the prefix `p`.
pub(super) async fn store(scheme: &str) -> (Arc<Server>, Arc<Bucket>) {
    let server = Server::start().await;
    let bucket = server.open(&format!("{scheme}://b/p"), |_| {});
    (server, bucket)
}
