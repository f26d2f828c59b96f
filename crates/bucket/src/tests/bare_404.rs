//! Tests that a 404 without a body, which a proxy may send, shows no missing object by itself.

use bytes::Bytes;

use super::server::{Reply, error, object, reply, store};

const SCHEMES: [&str; 3] = ["s3", "gs", "az"];

/// Returns the part of a request that only listings have.
fn listing(scheme: &str) -> &'static str {
    match scheme {
        "az" => "comp=list",
        _ => "list-type",
    }
}

fn page(scheme: &str, key: &str, next: &str) -> Reply {
    let body = match scheme {
        "az" => format!(
            "<R><Blobs><Blob><Name>{key}</Name><Properties><Last-Modified>Thu, 01 Jan 2026 00:00:00 GMT</Last-Modified>\
             <Content-Length>1</Content-Length><Content-Type>t</Content-Type></Properties></Blob></Blobs>\
             <NextMarker>{next}</NextMarker></R>"
        ),
        _ => format!(
            "<R><Contents><Key>{key}</Key><Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>\
             <NextContinuationToken>{next}</NextContinuationToken></R>"
        ),
    };
    reply(200, &body)
}

#[tokio::test]
async fn proxy_without_a_route_is_an_outage() {
    for scheme in SCHEMES {
        let (server, bucket) = store(scheme).await;
        server.on("", vec![reply(404, ""); 200]);
        let errors = [
            bucket.get("k").await.unwrap_err(),
            bucket.get_suffix("k", 1).await.unwrap_err(),
            bucket.head("k").await.unwrap_err(),
            bucket.list("", None).await.unwrap_err(),
            bucket.put("k", Bytes::new()).await.unwrap_err(),
            bucket.copy_within("k", "l", 1).await.unwrap_err(),
            bucket.delete_many(&["k".into()]).await.unwrap_err(),
        ];
        for error in errors {
            assert!(error.is_outage() && !error.is_not_found(), "{error}");
        }
        assert_eq!(bucket.activity().served, 0);
    }
}

#[tokio::test]
async fn listing_without_the_key_confirms_the_404() {
    for scheme in SCHEMES {
        let (server, bucket) = store(scheme).await;
        server.on(listing(scheme), vec![page(scheme, "p/k2", ""); 2]);
        server.on("k HTTP", vec![reply(404, ""); 3]);
        assert!(bucket.get("k").await.unwrap_err().is_not_found());
        assert!(bucket.head("k").await.unwrap_err().is_not_found());
        assert_eq!(server.requests("prefix=p%2F").len(), 2, "{scheme}");
        assert_eq!(bucket.activity().failed, 0);
    }
}

#[tokio::test]
async fn request_for_a_listed_key_is_repeated() {
    for scheme in SCHEMES {
        let (server, bucket) = store(scheme).await;
        let pages = [page(scheme, "p/k2", "more"), page(scheme, "p/k", "")];
        server.on(listing(scheme), pages);
        server.on("k HTTP", [reply(404, ""), object("x")]);
        assert_eq!(bucket.get("k").await.unwrap(), "x");
    }
}

#[tokio::test]
async fn deletion_and_copy_need_the_confirmation() {
    let (server, bucket) = store("gs").await;
    let pages = ["p/k", "p/k2", "p/k2"].map(|key| page("gs", key, ""));
    server.on(listing("gs"), pages);
    server.on("", vec![reply(404, ""); 3]);
    bucket.delete_many(&["k".into()]).await.unwrap();
    assert_eq!(server.requests("DELETE").len(), 2);
    let copied = bucket.copy_once("k", "l", 1).await;
    assert!(copied.unwrap_err().is_not_found());
}

#[tokio::test]
async fn missing_object_costs_no_listing() {
    for scheme in SCHEMES {
        let (server, bucket) = store(scheme).await;
        server.on("HEAD", [reply(404, "")]);
        server.on("GET", vec![error(404, "NoSuchKey"); 2]);
        assert!(bucket.head("k").await.unwrap_err().is_not_found());
        assert!(bucket.get("k").await.unwrap_err().is_not_found());
        assert_eq!(server.requests("").len(), 3);
    }
}
