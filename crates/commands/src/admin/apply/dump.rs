//! The `strandline dump` command. The same cluster always gives the same text.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use serde_json::{Value, json};
use strandline_client::Router;
use strandline_config::setting_text;
use strandline_env::files::{Draft, Readers};
use strandline_text::printable;
use strandline_types::{Acl, PatternType, ResourceType};

use crate::admin::apply::state::{Described, ENTITIES, Live, RESOURCES, Section, Wanted, managed};
use crate::admin::apply::{file, live};
use crate::admin::connect::with_router;
use crate::admin::error::AdminError;
use crate::admin::options::ConnectOptions;
use crate::admin::session::output;
use crate::admin::user_text::{note, read_lossy_text};
use crate::admin::visibility::{Subject, Visibility};
use crate::exit::Output;

/// These keys come first, and the others follow by name.
const ORDER: [&str; 13] = [
    "principal",
    "cluster",
    "topics",
    "groups",
    "topic",
    "group",
    "transactional_id",
    "user",
    "client_id",
    "ip",
    "default",
    "prefixed",
    "host",
];

/// The arguments of `strandline dump`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline dump cluster.yaml
  strandline dump --only acls,quotas --profile staging | strandline apply - --dry-run")]
pub struct DumpClusterOptions {
    /// A new file, or a file for apply to replace. The default is standard output.
    file: Option<PathBuf>,
    /// Writes only these sections.
    #[arg(
        long,
        value_name = "SECTIONS",
        value_delimiter = ',',
        default_value = "cluster,topics,groups,acls,quotas"
    )]
    only: Vec<Section>,
    #[command(flatten)]
    connect: ConnectOptions,
}

pub(crate) fn dump(options: &DumpClusterOptions) -> Result<Output, AdminError> {
    let only = &options.only;
    let scope = Wanted {
        sections: only.iter().map(|section| (*section, 0)).collect(),
        cluster: only.contains(&Section::Cluster).then(Default::default),
        ..Wanted::default()
    };
    with_router(&options.connect, async |router| {
        let live = live::read(router, &scope, only).await?;
        let document = document(&live, only);
        let mut text = String::new();
        for omission in omissions(router, &live, only).await {
            note(&omission);
            text += &format!("# {}\n", printable::text(omission.as_bytes()));
        }
        text += &yaml(&document).join("\n");
        let mut result = output(&options.connect, &document, text, false)?;
        if let Some(path) = options.file.as_ref().filter(|path| path.as_os_str() != "-") {
            let written = replace(path, &(std::mem::take(&mut result.text) + "\n"));
            written.map_err(|error| {
                AdminError::Refused(format!("cannot write {}: {error}", path.display()))
            })?;
            note(&format!(
                "wrote cluster {} to {}",
                live.cluster_id,
                path.display()
            ));
        }
        Ok(result)
    })
}

/// Half a file would still be valid, and would prune the other half.
fn replace(path: &std::path::Path, text: &str) -> std::io::Result<()> {
    if path.metadata().is_ok_and(|metadata| !metadata.is_file()) {
        return std::fs::write(path, text);
    }
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let is_ours = |old: String| old.trim().is_empty() || file::parse(&old).is_ok();
    if path.metadata().is_ok() && !read_lossy_text(&path).is_ok_and(is_ours) {
        return Err(std::io::Error::other(
            "it exists and is no valid file for apply: delete it first",
        ));
    }
    let partial = path.with_added_extension("partial");
    let draft = Draft::write(partial, text.as_bytes(), Readers::All)?;
    draft.rename_to(&path).map(drop)
}

async fn omissions(router: &Router, live: &Live, only: &[Section]) -> Vec<String> {
    let secrets = live.cluster.iter().filter(|setting| !setting.1.is_own);
    let mut all = Vec::from_iter(
        secrets.map(|secret| format!("the file omits {}, which may be a secret", secret.0)),
    );
    if only.contains(&Section::Topics) {
        let visibility = Visibility::read(router).await;
        all.extend(visibility.warning(Subject::Topics, "the file"));
    }
    all
}

pub(super) fn document(live: &Live, only: &[Section]) -> Value {
    let topics = live.topics.iter().map(|(name, live_topic)| {
        let mut topic =
            json!({"partitions": live_topic.partitions, "replication_factor": live_topic.replicas});
        if managed(&live_topic.settings).next().is_some() {
            topic["settings"] = values(&live_topic.settings);
        }
        (name, topic)
    });
    let groups = live
        .groups
        .iter()
        .filter(|group| managed(group.1).next().is_some());
    let quotas = live.quotas.iter().map(|(entity, limits)| {
        let mut quota = values(limits);
        for (key, kind) in ENTITIES {
            match entity.0.get(kind) {
                Some(Some(name)) => quota[key] = json!(name),
                Some(None) => push(&mut quota["default"], key),
                None => {}
            }
        }
        quota
    });
    let mut all = json!({
        "cluster": {"settings": values(&live.cluster)},
        "topics": Value::from_iter(topics),
        "groups": Value::from_iter(groups.map(|group| (group.0, json!({"settings": values(group.1)})))),
        "acls": live.acls.as_ref().map(|stored| acls(stored.iter())),
        "quotas": Value::from_iter(quotas),
    });
    only.iter()
        .map(|section| (section.key(), all[section.key()].take()))
        .filter(|section| !section.1.is_null())
        .collect()
}

fn acls<'a>(all: impl Iterator<Item = &'a Acl>) -> Value {
    let mut entries = BTreeMap::new();
    for Acl { pattern, entry } in all {
        let object = entries
            .entry((&entry.principal, pattern, &entry.host))
            .or_insert_with(|| json!({"principal": entry.principal}));
        for (key, kind) in RESOURCES
            .into_iter()
            .filter(|resource| resource.1 == pattern.kind)
        {
            object[key] = if kind == ResourceType::Cluster {
                json!(true)
            } else {
                json!(pattern.name)
            };
        }
        if pattern.pattern_type == PatternType::Prefixed {
            object["prefixed"] = json!(true);
        }
        if entry.host != "*" {
            object["host"] = json!(entry.host);
        }
        push(
            &mut object[entry.permission.name().to_lowercase()],
            entry.operation.name(),
        );
    }
    entries.into_values().collect()
}

fn push(list: &mut Value, item: &str) {
    match list {
        Value::Array(items) => items.push(item.into()),
        _ => *list = json!([item]),
    }
}

fn values(all: &Described) -> Value {
    Value::from_iter(managed(all).map(|(name, described)| {
        let unit = if name.ends_with("_byte_rate") {
            ".bytes"
        } else {
            name
        };
        let reads_back = |text: &String| {
            setting_text::parse_value(unit, text).is_ok_and(|back| back == described.value)
        };
        (
            name,
            setting_text::with_unit(unit, &described.value)
                .filter(reads_back)
                .unwrap_or_else(|| setting_text::as_input(name, &described.value)),
        )
    }))
}

/// Returns the lines of a value.
pub(super) fn yaml(value: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    match (inline(value), value) {
        (None, Value::Object(map)) => {
            let mut entries = Vec::from_iter(map);
            entries.sort_by_key(|entry| {
                ORDER
                    .iter()
                    .position(|key| key == entry.0)
                    .unwrap_or(ORDER.len())
            });
            for (key, value) in entries {
                if let Some(text) = inline(value) {
                    lines.push(format!("{}: {text}", scalar(key)));
                } else {
                    lines.push(format!("{}:", scalar(key)));
                    lines.extend(yaml(value).iter().map(|line| format!("  {line}")));
                }
            }
        }
        (None, Value::Array(items)) => {
            let each = items
                .iter()
                .flat_map(|value| yaml(value).into_iter().enumerate());
            lines.extend(
                each.map(|(at, line)| format!("{} {line}", if at == 0 { '-' } else { ' ' })),
            );
        }
        (text, _) => lines.extend(text),
    }
    lines
}

fn inline(value: &Value) -> Option<String> {
    Some(match value {
        Value::Object(map) if !map.is_empty() => return None,
        Value::Array(items) => format!(
            "[{}]",
            items
                .iter()
                .map(inline)
                .collect::<Option<Vec<_>>>()?
                .join(", ")
        ),
        Value::String(text) => scalar(text),
        other => other.to_string(),
    })
}

fn scalar(text: &str) -> String {
    let is_word = text
        .chars()
        .all(|character| character.is_ascii_alphanumeric() || "._-:/".contains(character));
    if is_word && text != "null" && text.ends_with(char::is_alphanumeric) && !text.starts_with(':')
    {
        return text.to_owned();
    }
    let escaped = text.chars().map(|character| match character {
        '"' | '\\' => format!("\\{character}"),
        _ if character == ' ' || character.is_ascii_graphic() || character.is_alphanumeric() => {
            character.to_string()
        }
        _ => format!("\\U{:08x}", u32::from(character)),
    });
    format!("\"{}\"", String::from_iter(escaped))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::apply::state::Setting;

    #[test]
    fn a_dumped_retention_is_accepted_with_the_same_value() {
        for (stored, read) in [("90", "90"), ("090", "90"), ("360000", "360000")] {
            let setting = Setting {
                value: stored.to_owned(),
                is_own: true,
                ..Setting::default()
            };
            let settings = values(&[("retention.ms".to_owned(), setting)].into());
            let text = yaml(&json!({"topics": {"t": {"settings": settings}}})).join("\n");
            let wanted = file::parse(&text).unwrap();
            assert_eq!(wanted.topics["t"].0.settings["retention.ms"].0, read);
        }
    }
}
