//! Reads the file of `strandline apply`, and finds the mistakes that need no cluster.

use std::iter::once;
use std::str::FromStr;

use strandline_client::acls;
use strandline_client::quotas::{self, Entity};
use strandline_config::{may_be_secret, setting_text};
use strandline_metadata::QuotaKey;
use strandline_types::{
    Acl, AclEntry, PatternType, Permission, Resource, ResourcePattern, ResourceType, TopicName,
};

use crate::admin::apply::state::{ENTITIES, Lined, RESOURCES, Section, Settings, Topic, Wanted};
use crate::admin::apply::yaml::{self, Map, Mistake, Node, Result};

/// The most mistakes that are reported for one section.
const MAX_MISTAKES: usize = 100;
const EMPTY_SECTION: &str = "this section is empty: remove it, or write {} for no topics or groups, and [] for no ACLs or quotas";

/// Fails with the first mistake of each entry.
pub(super) fn parse(text: &str) -> std::result::Result<Wanted, Vec<Mistake>> {
    let root = yaml::parse(text).map_err(|mistake| vec![mistake])?;
    let sections = root
        .fields(&Section::ALL.map(Section::key))
        .map_err(|mistake| vec![mistake])?;
    let mut wanted = Wanted::default();
    let mut mistakes = Vec::new();
    for section in Section::ALL {
        if let Some(node) = sections.get(section.key()) {
            wanted.sections.insert(section, node.line);
            let results = entries(&mut wanted, section, node);
            mistakes.extend(results.filter_map(Result::err).take(MAX_MISTAKES));
        }
    }
    if mistakes.is_empty() {
        Ok(wanted)
    } else {
        Err(mistakes)
    }
}

/// Adds one entry of a section to `wanted` with each step.
fn entries<'a>(
    wanted: &'a mut Wanted,
    section: Section,
    node: &'a Node,
) -> Box<dyn Iterator<Item = Result<()>> + 'a> {
    let items = node.items().iter();
    match (section, node.map()) {
        // A file that was cut off here must not prune everything.
        _ if node.is_null() => Box::new(once(Err(node.wrong(EMPTY_SECTION)))),
        (Section::Acls, _) => Box::new(items.map(|entry| acl(wanted, entry))),
        (Section::Quotas, _) => Box::new(items.map(|entry| quota(wanted, entry))),
        (_, Err(mistake)) => Box::new(once(Err(mistake))),
        (Section::Cluster, _) => Box::new(once(cluster(wanted, node))),
        (Section::Topics, Ok(map)) => {
            Box::new(map.iter().map(|(name, entry)| topic(wanted, name, entry)))
        }
        (Section::Groups, Ok(map)) => {
            Box::new(map.iter().map(|(name, entry)| group(wanted, name, entry)))
        }
    }
}

fn cluster(wanted: &mut Wanted, node: &Node) -> Result<()> {
    let fields = node.fields(&["id", "settings"])?;
    let all = settings(fields)?;
    if let Some((name, setting)) = all.iter().find(|setting| may_be_secret(setting.0)) {
        return Err(Mistake {
            line: setting.1,
            why: format!(
                "{name} is no broker setting, or may be a secret: set those with 'strandline configs set'"
            ),
        });
    }
    wanted.cluster = fields.get("settings").map(|node| (all, node.line));
    if let Some(id) = fields.get("id") {
        wanted.cluster_id = Some((id.text()?.to_owned(), id.line));
    }
    Ok(())
}

fn topic(wanted: &mut Wanted, name: &str, node: &Node) -> Result<()> {
    if TopicName::new(name)
        .map_err(|error| node.wrong(error.to_string()))?
        .is_internal()
    {
        return Err(node.wrong(format!(
            "topic {name} is internal, and the brokers manage it"
        )));
    }
    let fields = node.fields(&["partitions", "replication_factor", "settings"])?;
    let topic = Topic {
        partitions: count(fields, "partitions")?,
        replicas: count(fields, "replication_factor")?,
        settings: settings(fields)?,
    };
    wanted.topics.insert(name.to_owned(), (topic, node.line));
    Ok(())
}

fn group(wanted: &mut Wanted, name: &str, node: &Node) -> Result<()> {
    if name.is_empty() {
        return Err(node.wrong("a group needs a name"));
    }
    wanted.groups.insert(
        name.to_owned(),
        (settings(node.fields(&["settings"])?)?, node.line),
    );
    Ok(())
}

fn settings(fields: &Map) -> Result<Settings> {
    let mut all = Settings::new();
    for (name, node) in fields
        .get("settings")
        .map(Node::map)
        .transpose()?
        .into_iter()
        .flat_map(Map::iter)
    {
        let text = node
            .items()
            .iter()
            .map(Node::text)
            .collect::<Result<Vec<_>>>()?
            .join(",");
        let parsed = setting_text::parse_value(name, text.trim());
        all.insert(
            name.clone(),
            (
                parsed.map_err(|why| node.wrong(format!("{name} {why}")))?,
                node.line,
            ),
        );
    }
    Ok(all)
}

fn count<T: FromStr + PartialOrd + Default>(fields: &Map, key: &str) -> Result<Option<Lined<T>>> {
    let Some(node) = fields.get(key) else {
        return Ok(None);
    };
    match node.text()?.parse() {
        Ok(count) if count > T::default() => Ok(Some((count, node.line))),
        _ => Err(node.wrong(format!(
            "{key} must be a whole number above 0 that Kafka allows"
        ))),
    }
}

fn is_true(node: &Node) -> Result<bool> {
    node.text()?
        .to_lowercase()
        .parse()
        .map_err(|_| node.wrong("expected true or false"))
}

fn acl(wanted: &mut Wanted, node: &Node) -> Result<()> {
    let fields = node.fields(
        &[
            &["principal", "allow", "deny", "host", "prefixed"],
            &RESOURCES.map(|resource| resource.0)[..],
        ]
        .concat(),
    )?;
    let resources = Vec::from_iter(
        RESOURCES
            .iter()
            .filter_map(|resource| Some((resource.1, fields.get(resource.0)?))),
    );
    let lists = [("allow", Permission::Allow), ("deny", Permission::Deny)]
        .map(|list| Some((list.1, fields.get(list.0)?)));
    let (Some(principal), &[(kind, name)], true) = (
        fields.get("principal"),
        &*resources,
        lists.iter().any(Option::is_some),
    ) else {
        return Err(node.wrong(
            "an ACL needs a principal, allow or deny, and exactly one resource, such as topic",
        ));
    };
    let pattern = ResourcePattern {
        kind,
        pattern_type: match fields.get("prefixed").map_or(Ok(false), is_true)? {
            true => PatternType::Prefixed,
            false => PatternType::Literal,
        },
        name: match kind {
            ResourceType::Cluster if is_true(name)? => Resource::CLUSTER.name.to_owned(),
            _ => name.text()?.to_owned(),
        },
    };
    let principal = acls::parse_principal(principal.text()?)
        .map_err(|why| principal.wrong(format!("the principal {why}")))?;
    let host = fields.get("host").map_or(Ok("*"), Node::text)?;
    for (permission, list) in lists.into_iter().flatten() {
        if list.items().is_empty() {
            return Err(list.wrong("an ACL needs an operation, such as read"));
        }
        for item in list.items() {
            for text in item.text()?.split(',') {
                let operation = acls::parse_operation(text.trim())
                    .map_err(|why| item.wrong(format!("the operation {text} {why}")))?;
                let acl = Acl {
                    pattern: pattern.clone(),
                    entry: AclEntry {
                        principal: principal.clone(),
                        host: host.to_owned(),
                        operation,
                        permission,
                    },
                };
                acls::fault(&acl).map_or(Ok(()), |why| Err(node.wrong(why)))?;
                if let Some(why) = acls::refusal(&acl) {
                    return Err(node.wrong(format!(
                        "{why}. Correct the entry for {principal}, or remove it. If the cluster has it, --prune=acls then deletes it"
                    )));
                }
                wanted.acls.insert(acl, node.line);
            }
        }
    }
    Ok(())
}

fn quota(wanted: &mut Wanted, node: &Node) -> Result<()> {
    let kind_of = |key: &str| {
        ENTITIES
            .iter()
            .find(|entity| entity.0 == key)
            .map(|entity| entity.1.to_owned())
    };
    let mut entity = Entity::default();
    let mut limits = Settings::new();
    for (key, field) in node.map()?.iter().filter(|field| field.0 != "default") {
        if let Some(kind) = kind_of(key) {
            entity.0.insert(kind, Some(field.text()?.to_owned()));
        } else if QuotaKey::from_name(key).is_some() {
            let value = quotas::parse_value(key, field.text()?)
                .map_err(|why| field.wrong(format!("{key} {why}")))?;
            limits.insert(key.clone(), (value.to_string(), field.line));
        } else {
            return Err(field.wrong(format!("{key} is unknown here: expected user, client_id, ip, default, or a limit such as producer_byte_rate")));
        }
    }
    for default in node.map()?.get("default").into_iter().flat_map(Node::items) {
        let kind = kind_of(default.text()?).filter(|kind| !entity.0.contains_key(kind));
        entity.0.insert(
            kind.ok_or_else(|| {
                default
                    .wrong("default takes user, client_id or ip, unless the quota names that one")
            })?,
            None,
        );
    }
    if entity.0.is_empty() {
        return Err(node.wrong("a quota needs user, client_id, ip or default"));
    }
    match wanted.quotas.insert(entity.clone(), (limits, node.line)) {
        Some((_, first)) => {
            Err(node.wrong(format!("{entity} already has a quota in line {first}")))
        }
        None => Ok(()),
    }
}
