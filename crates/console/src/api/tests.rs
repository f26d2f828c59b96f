//! Generates `openapi.json`, which the binary serves and the page's types come from.

use axum::http::Method;
use serde_json::{Value, json};
use utoipa::OpenApi;

use super::*;

fn description() -> Value {
    let mut all = serde_json::to_value(Description::openapi()).unwrap();
    all["info"] = json!({
        "title": "Strandline", "version": "1", "license": {"name": "Apache-2.0"},
        "description": "Any broker answers for the cluster. Times are in ms since 1970. Null means unknown, unless a field says otherwise.",
    });
    all["components"]["securitySchemes"] = json!({
        "password": {"type": "http", "scheme": "basic", "description": "A Kafka user of SCRAM or PLAIN"},
        "token": {"type": "http", "scheme": "bearer", "description": "A token of OAUTHBEARER"},
    });
    all["security"] = json!([{}, {"password": []}, {"token": []}]);
    for (path, methods) in all["paths"].as_object_mut().unwrap() {
        for (method, operation) in methods.as_object_mut().unwrap() {
            let filter =
                MethodFilter::try_from(method.to_uppercase().parse::<Method>().unwrap()).unwrap();
            let route = ROUTES
                .iter()
                .find(|it| it.path == path && it.method == filter);
            assert!(route.expect(path).access != Access::Read || method == "get");
            operation["responses"]["default"] = json!({
                "description": "A refusal or a failure",
                "content": {"application/json": {"schema": {"$ref": "#/components/schemas/ApiError"}}},
            });
        }
    }
    all
}

#[test]
fn the_description_matches_the_routes_and_their_types() {
    let (path, text) = (
        concat!(env!("CARGO_MANIFEST_DIR"), "/openapi.json"),
        format!("{}\n", description()),
    );
    if std::env::var_os("STRANDLINE_WRITE_DOCS").is_some() {
        std::fs::write(path, &text).unwrap();
    }
    assert!(
        std::fs::read_to_string(path).unwrap() == text,
        "run STRANDLINE_WRITE_DOCS=1 cargo test -p strandline-console"
    );
}
