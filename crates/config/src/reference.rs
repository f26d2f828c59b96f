//! Generates `docs/reference/configs.md` from the settings tables.

use std::fmt::Write as _;

use crate::broker::names::broker_settings;
use crate::broker::refusals::REFUSED;
use crate::broker::unsupported::{KNOWN_PREFIXES, KNOWN_TO_KAFKA};
use crate::client_metrics::CLIENT_METRICS_SETTINGS;
use crate::def::{DefaultValue, Setting};
use crate::group::GROUP_SETTINGS;
use crate::topic::TOPIC_SETTINGS;

const HEAD: &str = "\
# Settings

This page is generated from the source code, and a test checks that it is current. Do not edit it.

Settings use Kafka's names everywhere, including `kafka-configs` and log lines. Strandline's own
settings start with `strandline.`. Values come from six sources. Each overrides those above it:

1. The built-in default.
2. The file given with `--config FILE`, in the format of `server.properties`.
3. Environment variables: [Kafka's](kafka-settings.md#variables), and then ours.
4. `--set KEY=VALUE` on the command line.
5. Cluster-wide changes made at runtime.
6. Per-broker changes made at runtime.

To get a setting's environment variable, write the name in upper case and replace `.` with `_`.
Add the prefix `STRANDLINE_` unless it is already there. For example, `log.segment.bytes` becomes
`STRANDLINE_LOG_SEGMENT_BYTES` and `strandline.data.dir` becomes `STRANDLINE_DATA_DIR`.

To set an `ssl.*` or `sasl.*` setting for one listener only, add the prefix `listener.name.<name>.`. See
[Encrypt connections with TLS](../operations/security.md).

A value may contain `${file:PATH:KEY}`. See [Keep secrets in files](../operations/security.md#keep-secrets-in-files).

The broker checks every name and value:

| Problem | Result |
|---|---|
| Invalid value | The broker prints the allowed values and exits with code 2. |
| Unknown name in `--set` or in a `STRANDLINE_` variable | The broker exits with code 2. |
| Unknown `strandline.*` name in the file | The broker exits with code 2. |
| Any other unknown name in the file | The broker logs a warning and ignores the setting. |
| [Refused Kafka setting](#kafka-settings-that-are-refused) | The broker exits with code 2. |
| Any other unsupported Kafka broker setting | The broker logs a warning and ignores the setting. |

*Live* means that the setting can be changed while the broker runs. For `ssl.*` and `sasl.*`, see
[Change security settings at runtime](access-control.md#change-security-settings-at-runtime).

Records are stored in two tiers: the local disk and a bucket in an object store. The bucket is
also called the *cold tier*. The broker uploads the records of *tiered* topics to it. A *voter* is
a node listed in `controller.quorum.voters`.
";

/// Returns the settings reference as Markdown.
pub fn reference_markdown() -> String {
    let mut page = HEAD.to_owned();
    let mut broker: Vec<_> = broker_settings().collect();
    broker.sort_by_key(|setting| setting.name);
    let section = |page: &mut String, title: &str, rows: &mut dyn Iterator<Item = &Setting>| {
        let _ = write!(page, "\n## {title}\n\n");
        page.push_str("| Setting | Type and bounds | Default | Live | Description |\n");
        page.push_str("|---|---|---|---|---|\n");
        rows.for_each(|setting| broker_row(page, setting));
    };
    let ours = &mut broker
        .iter()
        .copied()
        .filter(|setting| setting.is_strandline_only());
    section(&mut page, "Strandline settings", ours);
    let kafka = &mut broker.iter().copied().filter(|s| !s.is_strandline_only());
    section(&mut page, "Broker settings with Kafka's names", kafka);
    resources(&mut page, "Topic", TOPICS, TOPIC_SETTINGS);
    resources(&mut page, "Group", GROUPS, &GROUP_SETTINGS);
    resources(
        &mut page,
        "Client metrics",
        CLIENT_METRICS,
        &CLIENT_METRICS_SETTINGS,
    );
    removals(&mut page, &broker);
    differences(&mut page, &broker);
    refused(&mut page);
    unsupported(&mut page);
    page
}

fn broker_row(page: &mut String, setting: &Setting) {
    let live = if setting.dynamic { "yes" } else { "" };
    let _ = writeln!(
        page,
        "| `{}` | {} | {} | {live} | {} |",
        setting.name,
        cell(&setting.allowed_text()),
        default_cell(setting),
        cell(setting.doc)
    );
}

const TOPICS: &str = "By default, a topic inherits the broker setting in the *From* column. \
If the column lists several, the first one with a value applies.";
const GROUPS: &str = "Set these with `strandline configs set --group`. They apply to \
[consumer groups](../operations/groups.md) and share groups, within the broker's `min` and `max` settings. \
Those of share groups need the feature `share.version`.";
const CLIENT_METRICS: &str = "Set these with `kafka-client-metrics`. Like Kafka without a \
telemetry plugin, the broker stores subscriptions but collects no metrics from clients.";
const REMOVALS: &str = "
## Changes that can remove data

[`strandline apply`](../operations/command-line.md#remove-data-or-access) makes these changes only with `--allow-removal`. -1 counts as the highest value.
A broker setting that topics inherit has the same effect, except that no default deletes the records in the bucket by ending tiering.
If the brokers' settings differ, [the safest applies](retention.md#retention-and-clocks).

| Setting | Change | Effect |
|---|---|---|
";

fn resources(page: &mut String, kind: &str, introduction: &str, settings: &[Setting]) {
    let _ = write!(page, "\n## {kind} settings\n\n{introduction}\n\n");
    page.push_str("| Setting | Type and bounds | Default | From | Description |\n");
    page.push_str("|---|---|---|---|---|\n");
    for setting in settings {
        let names: Vec<_> = setting
            .synonyms
            .iter()
            .map(|s| format!("`{}`", s.name))
            .collect();
        let _ = writeln!(
            page,
            "| `{}` | {} | {} | {} | {} |",
            setting.name,
            cell(&setting.allowed_text()),
            default_cell(setting),
            names.join(", "),
            cell(setting.doc)
        );
    }
}

fn removals(page: &mut String, broker: &[&Setting]) {
    page.push_str(REMOVALS);
    let own = broker
        .iter()
        .filter(|setting| setting.inherited_by.is_none());
    let resources = TOPIC_SETTINGS.iter().chain(GROUP_SETTINGS.iter());
    for setting in resources.chain(own.copied()) {
        for removal in setting.data_removal.removals() {
            let _ = writeln!(
                page,
                "| `{}` | {} | {} |",
                setting.name, removal.direction, removal.effect
            );
        }
    }
}

fn differences(page: &mut String, broker: &[&Setting]) {
    page.push_str("\n## Defaults that differ from Kafka's\n\n| Setting | Strandline | Kafka |\n");
    page.push_str("|---|---|---|\n");
    let all = broker.iter().copied().chain(TOPIC_SETTINGS);
    for setting in all {
        if let Some(kafka) = setting.kafka_default {
            let _ = writeln!(
                page,
                "| `{}` | {} | `{kafka}` |",
                setting.name,
                default_cell(setting)
            );
        }
    }
    page.push_str("\nAll topics are tiered by default, except internal topics.\n");
    page.push_str("Disabling `strandline.remote.storage.enable` stops uploads for the topics ");
    page.push_str("that inherit it. Their data stays in the bucket.\n");
}

fn refused(page: &mut String) {
    page.push_str("\n## Kafka settings that are refused\n\n");
    page.push_str(
        "A node does not start with these settings, also after `listener.name.<name>.`. ",
    );
    page.push_str(
        "[Use Kafka's settings](kafka-settings.md#refused-settings) covers tiering plug-ins.\n\n",
    );
    page.push_str(
        "| Setting | Accepted values besides an empty one | What to do |\n|---|---|---|\n",
    );
    for (name, harmless, fix) in REFUSED {
        let _ = writeln!(page, "| `{name}` | {} | {fix}. |", harmless.join(", "));
    }
}

fn unsupported(page: &mut String) {
    page.push_str("\n## Kafka settings that are not supported yet\n\n");
    page.push_str(
        "The broker logs a warning for these settings and ignores them. It rejects them at ",
    );
    page.push_str("runtime, and does not start with `delegation.token.secret.key`:\n\n");
    let mut names = KNOWN_TO_KAFKA.to_vec();
    names.retain(|name| !REFUSED.iter().any(|row| row.0 == *name));
    let prefixes = KNOWN_PREFIXES.iter().map(|prefix| format!("`{prefix}…`"));
    let all: Vec<_> = names
        .iter()
        .map(|name| format!("`{name}`"))
        .chain(prefixes)
        .collect();
    let _ = writeln!(page, "{}.", all.join(", "));
}

fn default_cell(setting: &Setting) -> String {
    match setting.default {
        DefaultValue::Null => "none".to_owned(),
        DefaultValue::Text("") => "empty".to_owned(),
        DefaultValue::Text(text) => format!("`{text}`"),
        DefaultValue::Derived(how) => how.to_owned(),
    }
}

/// Escapes `|` and `<` for a Markdown table cell.
fn cell(text: &str) -> String {
    text.replace('|', "\\|").replace('<', "\\<")
}
