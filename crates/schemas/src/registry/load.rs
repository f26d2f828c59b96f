//! Requests a schema and its references, as the deserializers of Confluent and of Apicurio do.

use std::collections::{HashSet, VecDeque};

use serde::Deserialize;
use serde_json::Value;

use super::http::{Api, Failure, Http};
use crate::frame::SchemaId;
use crate::limits::MAX_SOURCE_BYTES;
use crate::source::{Format, Source};

const MAX_REFERENCES: usize = 100;

/// A version in Confluent's API.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Stored {
    pub(super) id: Option<u32>,
    pub(super) version: Option<i64>,
    subject: Option<String>,
    schema: String,
    schema_type: Option<String>,
    references: Option<VecDeque<Reference>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Reference {
    name: String,
    #[serde(alias = "artifactId")]
    subject: String,
    group_id: Option<String>,
    version: Value,
}

pub(super) async fn source(http: &Http, subject: &str, id: SchemaId) -> Result<Source, Failure> {
    let root = match id {
        SchemaId::Number(_) | SchemaId::Guid(_) => by_id(http, subject, id).await?,
        SchemaId::Global(id) => artifact(http, &["ids", "globalIds", &id.to_string()]).await?,
        SchemaId::Content(id) => artifact(http, &["ids", "contentIds", &id.to_string()]).await?,
    };
    let format = match root.schema_type.as_deref() {
        None | Some("AVRO") => Format::Avro,
        Some("PROTOBUF") => Format::Protobuf,
        Some("JSON") => Format::Json,
        Some(other) => {
            return Err(Failure::Lasting(format!(
                "the type {other} is not supported"
            )));
        }
    };
    let mut seen = HashSet::new();
    let mut bytes = root.schema.len();
    let mut references = Vec::new();
    let mut open = vec![(String::new(), root)];
    while let Some((_, parent)) = open.last_mut() {
        let Some(next) = parent.references.as_mut().and_then(VecDeque::pop_front) else {
            references.extend(open.pop().map(|(name, stored)| (name, stored.schema)));
            continue;
        };
        if seen.insert(next.name.clone()) {
            let number = next
                .version
                .as_str()
                .map_or_else(|| next.version.to_string(), str::to_owned);
            let stored = match id {
                SchemaId::Number(_) | SchemaId::Guid(_) => {
                    version(http, &qualified(&next.subject, parent), &number).await?
                }
                _ => {
                    artifact(
                        http,
                        &[
                            "groups",
                            next.group_id.as_deref().unwrap_or("default"),
                            "artifacts",
                            &next.subject,
                            "versions",
                            &number,
                        ],
                    )
                    .await?
                }
            };
            bytes += stored.schema.len();
            open.push((next.name, stored));
        }
        if seen.len() > MAX_REFERENCES || bytes > MAX_SOURCE_BYTES {
            return Err(Failure::Lasting(format!(
                "its references exceed {MAX_REFERENCES} schemas or {} MiB",
                MAX_SOURCE_BYTES >> 20
            )));
        }
    }
    let (_, text) = references.pop().unwrap_or_default();
    Ok(Source {
        format,
        text,
        references,
    })
}

pub(super) async fn version(http: &Http, subject: &str, number: &str) -> Result<Stored, Failure> {
    // Old records still need a version that was deleted softly.
    let mut stored: Stored = http
        .json(
            Api::Confluent,
            &["subjects", subject, "versions", number],
            &[("deleted", "true")],
        )
        .await?;
    stored.subject.get_or_insert_with(|| subject.to_owned());
    Ok(stored)
}

/// Each context counts its own ids, and the registry finds the context by the subject.
async fn by_id(http: &Http, subject: &str, id: SchemaId) -> Result<Stored, Failure> {
    let text = id.to_string();
    let query = [("subject", subject)];
    let (kind, places) = if matches!(id, SchemaId::Guid(_)) {
        ("guids", "ids")
    } else {
        ("ids", "versions")
    };
    let path = ["schemas", kind, &text, places];
    let mut stored: Stored = match http.json(Api::Confluent, &path[..3], &query).await {
        // The subject may be named after the record. Only Confluent's registry then tries the bare id by itself.
        Err(Failure::Missing) => return http.json(Api::Confluent, &path[..3], &[]).await,
        // Without contexts, an id has one meaning.
        Err(Failure::Refused(_))
            if http
                .json::<[String; 1]>(Api::Confluent, &["contexts"], &[])
                .await
                .is_ok_and(|contexts| contexts == ["."]) =>
        {
            return http.json(Api::Confluent, &path[..3], &[]).await;
        }
        stored => stored?,
    };
    if stored.subject.is_none()
        && stored
            .references
            .as_ref()
            .is_some_and(|references| !references.is_empty())
    {
        let places: Vec<Value> = match http
            .json(Api::Confluent, &path, &[query[0], ("deleted", "true")])
            .await
        {
            Err(outage @ Failure::Outage(_)) => return Err(outage),
            places => places.unwrap_or_default(),
        };
        stored.subject = places
            .first()
            .and_then(|place| match place["context"].as_str() {
                Some(context) => Some(format!(":{}:", context.trim_matches(':'))),
                None => place["subject"].as_str().map(str::to_owned),
            });
    }
    Ok(stored)
}

/// A reference without a context is in that of its parent.
fn qualified(subject: &str, parent: &Stored) -> String {
    match parent
        .subject
        .as_deref()
        .and_then(|subject| subject.strip_prefix(":.")?.split_once(':'))
    {
        Some((context, _)) if !context.is_empty() && !subject.starts_with(":.") => {
            format!(":.{context}:{subject}")
        }
        _ => subject.to_owned(),
    }
}

/// Apicurio's own API returns the bare text, so its form must show the language.
async fn artifact(http: &Http, path: &[&str]) -> Result<Stored, Failure> {
    let schema = String::from_utf8_lossy(&http.get(Api::Apicurio, path, &[]).await?).into_owned();
    let is_json_schema = |document: &Value| {
        document.is_object()
            && (document["$schema"].is_string()
                || !document["type"].is_string()
                || ["object", "integer", "number"]
                    .iter()
                    .any(|name| document["type"] == *name))
    };
    let kind = match serde_json::from_str(&schema) {
        Ok(parsed) if is_json_schema(&parsed) => "JSON",
        Ok(_) => "AVRO",
        Err(_) => "PROTOBUF",
    };
    let references = http
        .json(Api::Apicurio, &[path, &["references"]].concat(), &[])
        .await?;
    Ok(Stored {
        id: None,
        version: None,
        subject: None,
        schema,
        schema_type: Some(kind.to_owned()),
        references,
    })
}
