//! The built files of the page, which are committed so that `cargo build` needs no Node.

use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};

pub(super) struct Asset {
    pub(super) path: &'static str,
    kind: &'static str,
    bytes: &'static [u8],
}

pub(super) static ASSETS: [Asset; 5] = [
    Asset {
        path: "/",
        kind: "text/html; charset=utf-8",
        bytes: include_bytes!("../../web/dist/index.html"),
    },
    Asset {
        path: "/assets/app.js",
        kind: "text/javascript; charset=utf-8",
        bytes: include_bytes!("../../web/dist/app.js"),
    },
    Asset {
        path: "/assets/app.css",
        kind: "text/css; charset=utf-8",
        bytes: include_bytes!("../../web/dist/app.css"),
    },
    Asset {
        path: "/assets/icon.svg",
        kind: "image/svg+xml",
        bytes: include_bytes!("../../web/dist/icon.svg"),
    },
    Asset {
        path: "/api/v1/openapi.json",
        kind: "application/json",
        bytes: include_bytes!("../../openapi.json"),
    },
];

impl Asset {
    /// Browsers revalidate each time, so they get the new page after an upgrade.
    pub(super) fn respond(&self, request: &HeaderMap) -> Response {
        let tag = format!("\"{:08x}\"", crc32c::crc32c(self.bytes));
        let headers = [
            (header::CONTENT_TYPE, self.kind),
            (header::CACHE_CONTROL, "no-cache"),
            (header::ETAG, &tag),
        ];
        let (status, bytes) = match request.get(header::IF_NONE_MATCH) {
            Some(known) if *known == tag => (StatusCode::NOT_MODIFIED, &[][..]),
            _ => (StatusCode::OK, self.bytes),
        };
        (status, headers, bytes).into_response()
    }
}
