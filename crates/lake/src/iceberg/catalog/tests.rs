//! Tests of the catalogue's client against an HTTP server.

use std::sync::Arc;

use parking_lot::Mutex;
use strandline_env::{Clock, USER_AGENT};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::Catalog;
use crate::iceberg::rest::{CatalogLogin, CatalogOptions};

/// Returns a client whose requests get these statuses, and the heads of its requests.
async fn catalog(statuses: Vec<u16>) -> (Catalog, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let options = CatalogOptions {
        url: format!("http://{}", listener.local_addr().unwrap()),
        warehouse: None,
        namespace: "n".to_owned(),
        login: CatalogLogin::Client {
            token_url: None,
            id: "id".to_owned(),
            secret: "secret".to_owned(),
            scope: "scope".to_owned(),
        },
        bucket_url: "memory:".to_owned(),
    };
    let heads = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&heads);
    strandline_env::spawn("serve a catalogue", async move {
        for status in statuses {
            let mut socket = listener.accept().await.unwrap().0;
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                head.push(socket.read_u8().await.unwrap().into());
            }
            seen.lock().push(head);
            let body =
                r#"{"access_token":"t","error":"invalid_scope","error_description":"no\nsecret"}"#;
            let response = format!("HTTP/1.1 {status} X\r\n\r\n{body}");
            socket.write_all(response.as_bytes()).await.unwrap();
            socket.shutdown().await.unwrap();
            // Closing the socket with an unread body would reset the connection.
            let _ = socket.read_to_end(&mut Vec::new()).await;
        }
    });
    (Catalog::new(options, Clock::system()), heads)
}

#[tokio::test]
async fn every_request_has_a_user_agent() {
    let (catalog, heads) = catalog(vec![200, 200, 404]).await;
    assert!(catalog.load("t").await.unwrap().is_none());
    let line = format!("user-agent: {USER_AGENT}\r\n");
    assert_eq!(
        heads
            .lock()
            .iter()
            .filter(|head| head.contains(&line))
            .count(),
        3
    );
}

#[tokio::test]
async fn a_failed_login_or_configuration_is_an_outage_and_no_missing_table() {
    let failures: [&[u16]; 6] = [&[400], &[401], &[404], &[503], &[200, 400], &[200, 404]];
    for failure in failures {
        let (catalog, _) = catalog([failure, failure, &[200, 200, 404]].concat()).await;
        assert!(catalog.load("t").await.is_err(), "{failure:?}");
        assert!(catalog.drop_table("t").await.is_err(), "{failure:?}");
        assert!(catalog.load("t").await.unwrap().is_none());
    }
}

#[tokio::test]
async fn failed_login_has_its_reason_without_the_secret() {
    let error = catalog(vec![400]).await.0.load("t").await.unwrap_err();
    assert_eq!(
        error.to_string(),
        "cannot use the catalogue: the login got status 400: invalid_scope: no [hidden]: it does not grant 'scope', so set strandline.table.catalog.oauth.scope"
    );
}
