//! Checks which crates may depend on which.
//!
//! Think before you allow a new dependency. These limits give each piece of code one obvious place.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::run::Failure;
use crate::tidy::finding::Finding;

/// The workspace crates, lowest layer first, each with the workspace crates that it may import.
const ALLOWED_IMPORTS: [(&str, &[&str]); 43] = [
    ("types", &[]),
    ("env", &["types"]),
    ("records", &["types"]),
    ("config", &["types"]),
    ("telemetry", &[]),
    ("wire", &["types"]),
    ("bucket", &["config", "env"]),
    ("peer", &["env", "telemetry"]),
    ("security", &["types", "env", "config", "telemetry"]),
    ("log", &["types", "env", "records"]),
    ("schemas", &["config", "env", "records", "types"]),
    ("search", &["types", "config", "records", "schemas"]),
    ("zones", &["types", "env", "bucket", "telemetry"]),
    ("coordinator", &["types"]),
    ("group-coordinator", &["types", "coordinator"]),
    ("share", &["types", "coordinator"]),
    ("transaction-coordinator", &["types", "coordinator"]),
    (
        "tiering",
        &["types", "env", "records", "bucket", "log", "telemetry"],
    ),
    (
        "lake",
        &[
            "schemas",
            "types",
            "env",
            "records",
            "bucket",
            "telemetry",
            "tiering",
        ],
    ),
    ("replication", &["types"]),
    ("fetch-session", &["types"]),
    ("partition", &["types", "replication"]),
    ("balancer", &["types", "replication"]),
    (
        "metadata",
        &["config", "env", "peer", "replication", "types"],
    ),
    (
        "cut",
        &[
            "bucket", "config", "env", "metadata", "records", "security", "tiering", "types",
        ],
    ),
    (
        "net",
        &[
            "types",
            "env",
            "config",
            "records",
            "telemetry",
            "wire",
            "security",
        ],
    ),
    (
        "hosting",
        &[
            "bucket",
            "config",
            "coordinator",
            "cut",
            "env",
            "fetch-session",
            "log",
            "metadata",
            "partition",
            "records",
            "replication",
            "schemas",
            "search",
            "telemetry",
            "tiering",
            "types",
        ],
    ),
    (
        "tables",
        &[
            "config",
            "env",
            "hosting",
            "lake",
            "metadata",
            "partition",
            "tiering",
            "types",
        ],
    ),
    (
        "undo",
        &[
            "config",
            "cut",
            "env",
            "hosting",
            "log",
            "metadata",
            "partition",
            "telemetry",
            "tiering",
            "types",
        ],
    ),
    (
        "text",
        &["config", "env", "records", "schemas", "telemetry", "types"],
    ),
    ("calls", &["balancer", "config", "search", "types", "wire"]),
    (
        "cut-writer",
        &[
            "calls",
            "config",
            "cut",
            "env",
            "hosting",
            "log",
            "metadata",
            "partition",
            "telemetry",
            "tiering",
            "types",
        ],
    ),
    ("reports", &["calls", "config", "text", "types"]),
    (
        "client",
        &[
            "bucket",
            "calls",
            "config",
            "env",
            "group-coordinator",
            "net",
            "records",
            "security",
            "text",
            "types",
            "wire",
        ],
    ),
    (
        "commands",
        &[
            "balancer",
            "bucket",
            "calls",
            "client",
            "config",
            "coordinator",
            "cut",
            "env",
            "group-coordinator",
            "hosting",
            "log",
            "metadata",
            "records",
            "reports",
            "schemas",
            "search",
            "security",
            "telemetry",
            "text",
            "tiering",
            "transaction-coordinator",
            "types",
            "wire",
        ],
    ),
    (
        "console",
        &[
            "calls",
            "client",
            "config",
            "coordinator",
            "cut-writer",
            "env",
            "hosting",
            "metadata",
            "records",
            "reports",
            "schemas",
            "search",
            "security",
            "text",
            "tiering",
            "types",
            "wire",
            "zones",
        ],
    ),
    (
        "import",
        &[
            "bucket",
            "calls",
            "client",
            "config",
            "coordinator",
            "env",
            "hosting",
            "log",
            "metadata",
            "records",
            "security",
            "telemetry",
            "tiering",
            "types",
            "wire",
        ],
    ),
    (
        "replay",
        &[
            "bucket", "config", "cut", "env", "hosting", "log", "metadata", "records", "tiering",
            "types",
        ],
    ),
    (
        "broker",
        &[
            "balancer",
            "bucket",
            "calls",
            "client",
            "commands",
            "config",
            "console",
            "cut",
            "cut-writer",
            "env",
            "fetch-session",
            "coordinator",
            "group-coordinator",
            "schemas",
            "search",
            "share",
            "tables",
            "transaction-coordinator",
            "hosting",
            "import",
            "lake",
            "log",
            "metadata",
            "net",
            "records",
            "replay",
            "reports",
            "security",
            "telemetry",
            "tiering",
            "types",
            "undo",
            "wire",
            "zones",
        ],
    ),
    // Measures the crates that it imports; nothing imports it.
    (
        "bench",
        &[
            "types",
            "env",
            "records",
            "wire",
            "log",
            "metadata",
            "fetch-session",
        ],
    ),
    // Feeds random bytes to the parsers of untrusted input.
    (
        "fuzz",
        &[
            "commands",
            "config",
            "coordinator",
            "env",
            "group-coordinator",
            "lake",
            "metadata",
            "text",
            "peer",
            "records",
            "cut",
            "schemas",
            "search",
            "security",
            "share",
            "telemetry",
            "tiering",
            "types",
            "wire",
            "zones",
        ],
    ),
    // Only tests import it.
    ("simulation", &["cut", "partition", "replication", "types"]),
    ("xtask", &[]),
];
/// Third-party crates, each with the only workspace crate that may import it.
const RESTRICTED: [(&str, &[&str]); 18] = [
    ("apache-avro", &["schemas", "lake"]),
    ("aws-config", &["bucket"]),
    ("aws-credential-types", &["bucket"]),
    ("aws-smithy-runtime-api", &["bucket"]),
    ("aws-types", &["bucket"]),
    ("prost-reflect", &["schemas"]),
    ("protox", &["schemas"]),
    ("kafka-protocol", &["wire"]),
    // The baseline of a replay uses the library without our code.
    ("object_store", &["bucket", "bench"]),
    ("foyer", &["tiering"]),
    ("parquet", &["lake"]),
    ("openraft", &["metadata"]),
    ("axum", &["broker", "console"]),
    ("rustls", &["security", "net"]),
    ("tokio-rustls", &["net"]),
    ("tokio-util", &["env"]),
    ("jsonwebtoken", &["security"]),
    ("rcgen", &["security"]),
];
/// Crates with only synchronous logic. They must not depend on tokio.
const PURE: [&str; 13] = [
    "search",
    "fetch-session",
    "share",
    "partition",
    "balancer",
    "replication",
    "types",
    "security",
    "config",
    "records",
    "coordinator",
    "group-coordinator",
    "transaction-coordinator",
];

pub(crate) fn check(root: &Path) -> Result<Vec<Finding>, Failure> {
    let output = Command::new("cargo")
        .args(["metadata", "--format-version=1", "--no-deps", "--locked"])
        .current_dir(root)
        .output()
        .map_err(|e| Failure(format!("cargo metadata: {e}")))?;
    let metadata: Value = serde_json::from_slice(&output.stdout)
        .map_err(|e| Failure(format!("cargo metadata: {e}")))?;
    let mut findings = Vec::new();
    for package in metadata["packages"].as_array().into_iter().flatten() {
        let name = package["name"].as_str().unwrap_or_default();
        let Some(name) = name.strip_prefix("strandline-") else {
            continue;
        };
        if row(name).is_none() {
            let what = "has no row in the table of imports".to_owned();
            findings.push(finding(name, what));
        }
        for dependency in package["dependencies"].as_array().into_iter().flatten() {
            // Dev and build dependencies are not restricted.
            if dependency["kind"].is_null() {
                let on = dependency["name"].as_str().unwrap_or_default();
                findings.extend(check_dependency(name, on));
            }
        }
    }
    Ok(findings)
}

/// Returns the workspace crates that this crate may import.
fn row(name: &str) -> Option<&'static [&'static str]> {
    let row = ALLOWED_IMPORTS.iter().find(|(row, _)| *row == name)?;
    Some(row.1)
}

fn finding(name: &str, what: String) -> Finding {
    Finding {
        place: format!("crate {name}"),
        what,
    }
}

fn check_dependency(name: &str, on: &str) -> Option<Finding> {
    let wrong = |what: String| Some(finding(name, what));
    if let Some(ours) = on.strip_prefix("strandline-") {
        let is_allowed = row(name).is_some_and(|allowed| allowed.contains(&ours));
        return if is_allowed {
            None
        } else {
            wrong(format!("must not import {ours}"))
        };
    }
    if PURE.contains(&name) && on == "tokio" {
        return wrong("is pure: it must not import tokio".to_owned());
    }
    let restriction = RESTRICTED.iter().find(|(foreign, _)| *foreign == on)?;
    if restriction.1.contains(&name) {
        return None;
    }
    wrong(format!(
        "must not import {on}: only {} may",
        restriction.1.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violation(name: &str, on: &str) -> Option<String> {
        check_dependency(name, on).map(|finding| finding.what)
    }

    #[test]
    fn only_listed_imports_are_allowed() {
        assert_eq!(violation("records", "strandline-types"), None);
        let not = |ours: &str| Some(format!("must not import {ours}"));
        assert_eq!(violation("records", "strandline-log"), not("log"));
        assert_eq!(violation("unknown-crate", "strandline-types"), not("types"));
        assert_eq!(violation("records", "bytes"), None);
        assert!(violation("records", "tokio").is_some());
        assert!(violation("broker", "openraft").is_some());
        assert_eq!(violation("metadata", "openraft"), None);
    }

    // Checks the real manifests of this workspace.
    #[test]
    fn every_crate_has_a_row() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let findings = check(&root).unwrap();
        assert!(findings.is_empty(), "{findings:?}");
    }
}
