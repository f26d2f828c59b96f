//! Gives this cluster the source's new topics, partitions, settings and ACLs.

use strandline_client::partitions::EARLIEST;
use strandline_config::{TopicConfig, TopicKind};
use strandline_metadata::{
    AlterConfigs, ChangeImport, ConfigAlteration, ConfigChange, ConfigOp, ConfigResource,
    ImportRecord, NewTopic, RequestError, TopicImage, TopicImport,
};
use strandline_types::TopicId;

use crate::backend::Node;
use crate::copy::rules::OVERTAKEN;
use crate::manage::settings::{self, Settings};
use crate::manage::survey::Survey;
use crate::manage::{acls, purges};
use crate::source::acls::Listed;
use crate::source::connections::{Result, Source};
use crate::source::topics::SourceTopic;

/// The metadata records in one request to the controller, unless one topic has more.
const RECORDS_PER_REQUEST: usize = 2000;

/// Returns the problems. `listed` has the source's ACLs if the import copies them.
pub(super) async fn run(
    node: &Node,
    source: &Source,
    import: &ImportRecord,
    survey: &Survey,
    listed: Option<&Listed>,
) -> Vec<String> {
    let image = node.metadata.image();
    let mut problems = Vec::new();
    for (name, (theirs, settings)) in &survey.topics {
        if let Some(ours) = image.topics().by_name(name)
            && let Err(error) = update(node, ours, theirs, settings).await
        {
            problems.push(format!(
                "topic {name} cannot follow a change at the source: {error}"
            ));
        }
    }
    // The ACLs come first, because a topic without any may be open to all.
    let names = survey.new_names(node);
    let followed = match listed {
        Some(listed) => acls::follow(node, listed, &names).await,
        None => Ok(()),
    };
    match followed {
        Ok(()) => create(node, source, import, survey, &names, &mut problems).await,
        Err(why) if names.is_empty() => problems.push(why),
        Err(why) => problems.push(format!("cannot create the new topics: {why}")),
    }
    problems
}

async fn update(
    node: &Node,
    ours: &TopicImage,
    theirs: &SourceTopic,
    now: &Settings,
) -> std::result::Result<(), RequestError> {
    let Some(copy) = ours.import().filter(|import| {
        !import.is_cancelled && (import.source_id.is_zero() || import.source_id == theirs.id)
    }) else {
        return Ok(());
    };
    // Kafka Streams deletes these records as soon as it has processed them, so none that it needs is lost.
    if purges::is_purged(ours.name(), now)
        && !copy.stops.is_empty()
        && copy
            .stops
            .values()
            .all(|reason| reason.starts_with(OVERTAKEN))
    {
        tracing::info!(topic = %ours.name(), "Kafka Streams has purged records before they were copied: copying the topic again");
        return node
            .metadata
            .change_import(ChangeImport::Discard(ours.id()))
            .await
            .map(drop);
    }
    let own = node
        .metadata
        .image()
        .configs()
        .topic(ours.name())
        .cloned()
        .unwrap_or_default();
    let (own, _) = TopicConfig::resolve_stored(&own, &node.host.config.get(), TopicKind::User);
    let own = settings::in_effect(&own);
    let changes = settings::to_follow(&copy.settings, now, &own).into_iter();
    let changes = Vec::from_iter(changes.map(|(name, value)| ConfigChange {
        name,
        op: ConfigOp::Set,
        value: Some(value),
    }));
    if !changes.is_empty() {
        let resources = vec![(
            ConfigResource::topic(ours.name()),
            ConfigAlteration::Incremental(changes),
        )];
        node.host
            .controller
            .alter_configs(AlterConfigs {
                resources,
                validate_only: false,
            })
            .await?
            .pop()
            .transpose()?;
    }
    if copy.settings != *now || theirs.leaders.len() > ours.partitions().len() {
        node.metadata
            .change_import(ChangeImport::Follow(
                ours.id(),
                theirs.leaders.len() as i32,
                now.clone(),
            ))
            .await?;
    }
    Ok(())
}

async fn create(
    node: &Node,
    source: &Source,
    import: &ImportRecord,
    survey: &Survey,
    names: &[String],
    problems: &mut Vec<String>,
) {
    let mut requests = Vec::<Vec<_>>::new();
    let mut room = 0;
    for (name, starts) in survey.offsets(source, names, EARLIEST).await {
        let starts = starts
            .into_iter()
            .collect::<Result<Vec<_>>>()
            .inspect_err(|why| problems.push(format!("topic {name}: {why}")));
        let Ok(starts) = starts else {
            continue;
        };
        let Some((theirs, settings)) = survey.topics.get(&name) else {
            continue;
        };
        let records = starts.len() + settings.len();
        if records > room {
            requests.push(Vec::new());
            room = RECORDS_PER_REQUEST.max(records);
        }
        room -= records;
        let topic = NewTopic {
            name,
            num_partitions: starts.len() as i32,
            replication_factor: node.backend.default_replication_factor(),
            assignments: Vec::new(),
            configs: settings
                .iter()
                .map(|(name, value)| (name.clone(), Some(value.clone())))
                .collect(),
            id: TopicId::random(),
        };
        let copy = TopicImport {
            cluster_id: import.cluster_id.clone(),
            source_id: theirs.id,
            since_ms: node.host.clock.now_ms(),
            starts,
            settings: settings.clone(),
            is_exact: true,
            ..TopicImport::default()
        };
        if let Some(last) = requests.last_mut() {
            last.push((topic, copy));
        }
    }
    for topics in requests {
        problems.extend(
            node.metadata
                .change_import(ChangeImport::Add(topics))
                .await
                .unwrap_or_else(|error| vec![format!("cannot create some topics: {error}")]),
        );
    }
}
