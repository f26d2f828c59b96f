//! Chooses the topics of `consume` by their names or by a pattern.

use clap::Args;
use regex::Regex;
use strandline_client::{Error, Result, Router};

use crate::admin::options::topic_pattern;
use crate::admin::visibility::{self, Subject};

/// The arguments that choose topics.
#[derive(Debug, Args)]
pub(crate) struct TopicChoice {
    /// The topics' names.
    #[arg(
        value_name = "TOPICS",
        required_unless_present = "pattern",
        value_delimiter = ','
    )]
    names: Vec<String>,
    /// Replaces the names with a regular expression for whole names. Each plain line then starts with its topic and a tab.
    #[arg(long = "topics", value_name = "REGEX", value_parser = topic_pattern, conflicts_with = "names")]
    pattern: Option<Regex>,
    /// Leaves out the topics that match.
    #[arg(long, value_name = "REGEX", value_parser = topic_pattern, conflicts_with = "names")]
    exclude: Option<Regex>,
}

impl TopicChoice {
    pub(super) fn is_pattern(&self) -> bool {
        self.pattern.is_some()
    }

    /// Returns at least one name, and none twice. A pattern matches no internal topic.
    pub(super) async fn names(&self, router: &Router) -> Result<Vec<String>> {
        let mut names = self.names.clone();
        if let Some(pattern) = &self.pattern {
            let metadata = router.retry(async || router.metadata(None).await).await?;
            visibility::warn(router, Subject::Topics).await;
            let topics = metadata.topics.iter().filter(|topic| !topic.is_internal);
            let all = topics.filter_map(|topic| Some(topic.name.as_ref()?.as_str()));
            let is_excluded = |name: &str| self.exclude.iter().any(|own| own.is_match(name));
            let chosen = all.filter(|name| pattern.is_match(name) && !is_excluded(name));
            names.extend(chosen.map(str::to_owned));
        }
        names.sort_unstable();
        names.dedup();
        match names.is_empty() {
            true => Err(Error::Refused(
                "no topic matches: --topics is a regular expression for whole names, such as 'orders.*'".to_owned(),
            )),
            false => Ok(names),
        }
    }
}
