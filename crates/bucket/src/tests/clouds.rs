//! Tests of the differences between S3, GCS and Azure, and of proxies.

use bytes::Bytes;

use super::http_faults::upload;
use super::server::{Reply, Server, error, object, reply, store, with_headers};
use crate::PutNew;
use crate::options::ServerSideEncryption;

#[tokio::test]
async fn put_if_absent_uses_each_stores_condition() {
    for (scheme, condition, status) in [
        ("s3", "if-none-match: *", 412),
        ("gs", "x-goog-if-generation-match: 0", 412),
        ("az", "if-none-match: *", 409),
    ] {
        let (server, bucket) = store(scheme).await;
        server.on(condition, [error(status, "Exists")]);
        server.on("GET", [object("theirs")]);
        let put = bucket.put_new("k", Bytes::from("ours")).await.unwrap();
        assert_eq!(put, PutNew::Theirs("theirs".into()));
    }
}

#[tokio::test]
async fn all_stores_use_the_proxy_even_for_large_reads() {
    let server = Server::start().await;
    let proxy = Server::start().await;
    for url in ["s3://b", "gs://b", "az://b"] {
        let bucket = server.open(url, |options| options.proxy = Some(proxy.endpoint.clone()));
        assert!(
            bucket
                .get_range("k", 0..1 << 20)
                .await
                .unwrap_err()
                .is_denied()
        );
    }
    assert_eq!(
        proxy
            .requests(&format!("GET {}/b/k", server.endpoint))
            .len(),
        3
    );
}

#[tokio::test]
async fn s3_uploads_ask_for_encryption() {
    let kms = ServerSideEncryption::Kms {
        key: Some("mine".into()),
    };
    for (encryption, header) in [
        (
            ServerSideEncryption::Aes256,
            "x-amz-server-side-encryption: AES256",
        ),
        (kms, "x-amz-server-side-encryption-aws-kms-key-id: mine"),
    ] {
        let server = Server::start().await;
        let bucket = server.open("s3://b", |o| o.s3.server_side_encryption = encryption);
        assert!(
            bucket
                .put("k", Bytes::from("v"))
                .await
                .unwrap_err()
                .is_denied()
        );
        assert!(upload(&bucket).await.unwrap_err().is_denied());
        for method in ["PUT /", "POST /"] {
            assert!(server.requests(method)[0].contains(header), "{method}");
        }
    }
}

#[tokio::test]
async fn azure_suffix_is_read_as_a_bounded_range() {
    let (server, bucket) = store("az").await;
    let headers = "etag: e\r\ncontent-range: bytes 3-4/5\r\n";
    server.on("HEAD", [object("12345")]);
    server.on("range: bytes=3-4", [with_headers(206, headers, "45")]);
    assert_eq!(bucket.get_suffix("k", 2).await.unwrap().bytes, "45");
}

/// Returns a page of an Azure listing. `next` is empty on the last page.
fn azure_page(names: impl IntoIterator<Item = u32>, next: &str) -> Reply {
    let blob = |name| {
        format!(
            "<Blob><Name>p/{name}</Name><Properties><Content-Length>1</Content-Length>\
             <Last-Modified>Thu, 01 Jan 2026 00:00:00 GMT</Last-Modified>\
             <Content-Type>x</Content-Type></Properties></Blob>"
        )
    };
    let blobs: String = names.into_iter().map(blob).collect();
    let page = format!("<R><Blobs>{blobs}</Blobs><NextMarker>{next}</NextMarker></R>");
    reply(200, &page)
}

#[tokio::test]
async fn azure_lists_every_object_once_with_one_request_per_page() {
    let (server, bucket) = store("az").await;
    // With a hierarchical namespace, the order is not that of the bytes.
    server.on("marker=second", [azure_page(10_000..15_000, "third")]);
    server.on("marker=third", [azure_page(20_000..20_100, "")]);
    server.on("comp=list", [azure_page(15_000..20_000, "second")]);
    let listed = bucket.list("", None).await.unwrap();
    let names = listed.iter().map(|o| o.key.parse::<u32>().unwrap());
    assert!(names.eq(10_000..20_100));
    assert_eq!(server.requests("comp=list").len(), 3);
}

#[tokio::test]
async fn azure_listing_is_right_if_the_store_ignores_its_start() {
    let (server, bucket) = store("az").await;
    let pages = [azure_page([1, 2], "more"), azure_page([3, 4], "")];
    server.on("comp=list", pages);
    let listed = bucket.list("", Some("2")).await.unwrap();
    assert_eq!(
        listed.iter().map(|o| &*o.key).collect::<Vec<_>>(),
        ["3", "4"]
    );
}

#[tokio::test]
async fn azure_upload_has_its_scope_and_survives_a_lost_completion() {
    let server = Server::start().await;
    let bucket = server.open("az://b", |o| o.azure.encryption_scope = Some("s".into()));
    server.on("blockid", [reply(201, "")]);
    server.on(
        "blocklist",
        [error(500, "InternalError"), error(400, "InvalidBlockList")],
    );
    server.on("HEAD", [object("")]);
    upload(&bucket).await.unwrap();
    assert_eq!(
        server.requests("x-ms-encryption-scope: s"),
        server.requests("PUT /")
    );
}

#[tokio::test]
async fn azure_copy_is_complete_when_it_returns() {
    let (server, bucket) = store("az").await;
    let status = |status| with_headers(200, &format!("x-ms-copy-status: {status}\r\n"), "");
    server.on("PUT", [reply(202, ""), reply(202, "")]);
    server.on(
        "HEAD",
        ["pending", "failed", "pending", "success"].map(status),
    );
    bucket.copy_within("a", "b", 1).await.unwrap();
    assert_eq!(
        ["PUT", "HEAD"].map(|method| server.requests(method).len()),
        [2, 4]
    );
}

#[tokio::test]
async fn azure_copy_with_a_scope_is_synchronous_and_authorizes_its_source() {
    for (variable, value, bytes, expected) in [
        (
            "AZURE_STORAGE_KEY",
            "a2V5cw==",
            256 << 20,
            ["x-ms-requires-sync: true", "sp=r"],
        ),
        (
            "AZURE_STORAGE_SAS_TOKEN",
            "sig=mine",
            1,
            ["x-ms-requires-sync: true", "/b/from?sig=mine"],
        ),
        (
            "AZURE_STORAGE_TOKEN",
            "mine",
            1 << 30,
            [
                "x-ms-blob-type: BlockBlob",
                "source-authorization: Bearer mine",
            ],
        ),
    ] {
        let server = Server::start().await;
        let bucket = server.open("az://b", |options| {
            options.environment =
                server.environment(&[(variable, value), ("AZURE_STORAGE_ACCOUNT", "a")]);
            options.azure.endpoint = Some(server.endpoint.clone());
            options.azure.encryption_scope = Some("s".into());
        });
        server.on("x-ms-encryption-scope: s", [reply(202, "")]);
        bucket.copy_within("from", "to", bytes).await.unwrap();
        let sent = &server.requests("")[0];
        assert!(expected.iter().all(|text| sent.contains(text)), "{sent}");
    }
    let (server, bucket) = store("az").await;
    server.on("x-ms-requires-sync", [reply(202, "")]);
    server.on("PUT", [error(409, "BlobUsesCustomerSpecifiedEncryption")]);
    bucket.copy_within("from", "to", 1).await.unwrap();
}

#[tokio::test]
async fn store_without_bulk_deletion_gets_single_requests() {
    for (scheme, rejection) in [
        (
            "az",
            error(
                409,
                "FeatureNotYetSupportedForHierarchicalNamespaceAccounts",
            ),
        ),
        ("s3", error(501, "NotImplemented")),
    ] {
        let (server, bucket) = store(scheme).await;
        server.on("POST", [rejection]);
        server.on("DELETE /b/p/k ", [reply(202, ""), error(404, "Gone")]);
        for _ in 0..2 {
            bucket.delete_many(&["k".into()]).await.unwrap();
        }
        assert_eq!(
            ["POST", "DELETE"].map(|method| server.requests(method).len()),
            [1, 2]
        );
    }
}

#[tokio::test]
async fn s3_responses_are_parsed_whatever_the_keys_are_called() {
    let (server, bucket) = store("s3").await;
    let key = "<Key>p/InternalErrors/SlowDown</Key>";
    let result = |entry: &str| {
        reply(
            200,
            &format!("<DeleteResult><Deleted>{key}</Deleted>{entry}</DeleteResult>"),
        )
    };
    let failed = |code| {
        result(&format!(
            "<Error><Key>other</Key><Code>{code}</Code></Error>"
        ))
    };
    let keys = ["a&b".to_owned()];
    server.on(
        "?delete",
        [
            failed("InternalError"),
            reply(200, ""),
            reply(200, "<Other/>"),
            failed("NoSuchKey"),
        ],
    );
    bucket.delete_many(&keys).await.unwrap();
    assert_eq!(server.requests("?delete").len(), 4);
    assert!(server.bodies.lock()[0].contains("<Key>p/a&amp;b</Key>"));
    server.on("?delete", [failed("AccessDenied"), result("")]);
    assert!(bucket.delete_many(&keys).await.unwrap_err().is_denied());
    bucket.delete_many(&keys).await.unwrap();

    server.on("?uploads", [reply(200, super::http_faults::STARTED)]);
    server.on("partNumber", [object("")]);
    server.on(
        "?uploadId",
        [reply(200, &format!("<R>{key}<ETag>e</ETag></R>"))],
    );
    upload(&bucket).await.unwrap();
}

#[tokio::test]
async fn s3_follows_the_region_that_the_store_names() {
    let moved = with_headers(301, "x-amz-bucket-region: eu-west-2\r\n", "");
    for rejection in [
        moved.clone(),
        reply(400, "<Error><Region>eu-west-2</Region></Error>"),
    ] {
        let (server, bucket) = store("s3").await;
        server.on("/us-east-1/", [rejection]);
        server.on("/eu-west-2/", [object(""), object("v")]);
        bucket.put_new("k", "v".into()).await.unwrap();
        assert_eq!(bucket.get("k").await.unwrap(), "v");
        assert_eq!(*server.bodies.lock(), ["v", "v", ""]);

        server.on("/eu-west-2/", vec![moved.clone(); 5]);
        let error = bucket.get("k").await.unwrap_err();
        assert_eq!(
            error.misconfiguration(),
            Some(crate::Misconfiguration::Redirect)
        );
        assert!(error.summary().contains("eu-west-2"), "{error}");
    }
}

#[tokio::test]
async fn unanswered_get_is_repeated_and_all_requests_name_the_program() {
    let read = async |scheme| {
        let (server, bucket) = store(scheme).await;
        server.on("user-agent: strandline/", [Reply::Hang, object("v")]);
        assert_eq!(bucket.get("k").await.unwrap(), "v");
        assert_eq!(
            ["repeated", "timeout"]
                .map(|outcome| bucket.metrics().requests(crate::Op::Get, outcome)),
            [1, 0]
        );
    };
    futures::future::join_all(["s3", "gs", "az"].map(read)).await;
}
