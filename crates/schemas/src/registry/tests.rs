//! Tests of the registry's client against an HTTP server.

use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;

const ID: SchemaId = SchemaId::Number(7);

/// Returns the URL of a server with these responses, and the heads of its requests.
async fn serve(responses: Vec<(u16, Value)>) -> (String, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (url, heads) = (
        format!("http://{}/api/", listener.local_addr().unwrap()),
        Arc::new(Mutex::new(Vec::new())),
    );
    let seen = Arc::clone(&heads);
    tokio::spawn(async move {
        for (status, body) in responses {
            let (mut socket, mut head) = (listener.accept().await.unwrap().0, String::new());
            while !head.ends_with("\r\n\r\n") {
                head.push(socket.read_u8().await.unwrap().into());
            }
            seen.lock().push(head);
            socket
                .write_all(format!("HTTP/1.1 {status} X\r\n\r\n{body}").as_bytes())
                .await
                .unwrap();
        }
    });
    (url, heads)
}

fn client(url: &str) -> Registry {
    Registry::new(
        url,
        RegistryLogin::Basic("a:b:c".to_owned()),
        Clock::system(),
    )
}

#[tokio::test]
async fn only_the_registrys_own_not_found_is_final() {
    let outages = [
        (404, 404),
        (401, 40_101),
        (403, 40_301),
        (429, 0),
        (500, 50_001),
        (302, 0),
        (200, 0),
    ];
    let responses = outages
        .iter()
        .chain(&[(404, 40_403)])
        .map(|it| (it.0, json!({"error_code": it.1})));
    let registry = client(&serve(responses.collect()).await.0);
    for outage in outages {
        assert!(registry.find(ID).await.is_err(), "{outage:?}");
    }
    assert!(registry.find(ID).await.unwrap().is_err());
}

#[tokio::test]
async fn schema_is_loaded_once_from_any_server_and_outlasts_an_outage() {
    let references = json!([{"name": "E", "subject": "a/b", "version": 2}]);
    let symbols = json!({"type": "enum", "name": "E", "symbols": ["X"]}).to_string();
    // The reference refers to itself.
    let responses = [r#"["null","E"]"#, &symbols]
        .map(|it| (200, json!({"schema": it, "references": references})));
    let down = (503, Value::Null);
    let (url, heads) = serve([&responses[..], std::slice::from_ref(&down)].concat()).await;
    let registry = client(&format!("{}, {url}", serve(vec![down; 3]).await.0));
    for _ in 0..2 {
        registry.find(ID).await.unwrap().unwrap();
    }
    assert_eq!(heads.lock().len(), 2);
    let head = heads.lock()[1].clone();
    assert!(
        head.starts_with("GET /api/subjects/a%2Fb/versions/2?deleted=true ")
            && head.contains("Basic YTpiOmM="),
        "{head}"
    );
    registry.forget();
    registry.find(ID).await.unwrap().unwrap();
    assert_eq!(heads.lock().len(), 3);
}
