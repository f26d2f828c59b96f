//! Finds out what ACLs hide from the user. Brokers omit those resources from lists without an error.

use std::collections::HashSet;
use std::time::Duration;

use strandline_calls::commands::{DescribeView, PartitionCounts, View};
use strandline_client::{Client, RequestMode, Result, Router, To, acls, check};
use strandline_types::is_internal_topic;
use strandline_wire::messages::ListConfigResourcesRequest;

use crate::admin::requests;
use crate::admin::user_text::note;

/// Kafka's id of the resource type.
const TOPIC: i8 = 2;
/// A broker that hangs must not delay the output for longer. Kafka passes the call to its controller.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What a command lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Subject {
    /// The topics, without the internal ones.
    Topics,
    /// The partitions of all topics.
    Partitions,
    /// The topics, including the deleted ones.
    FormerTopics,
    Groups,
    Transactions,
}

/// How much of a subject the user sees.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sight {
    Complete,
    /// Something is certainly hidden.
    Narrowed,
    Unknown,
}

/// What a cluster has told about the user's view.
#[derive(Debug)]
pub(super) enum Visibility {
    Described(View),
    /// Kafka lacks the call, so other responses are the only evidence.
    Inferred(Evidence),
    /// No broker has responded in time.
    Silent,
}

#[derive(Debug, Default)]
pub(super) struct Evidence {
    lacks_authorizer: bool,
    may_describe_cluster: bool,
    /// `None` if the user cannot list all names.
    hidden_topics: Option<Vec<String>>,
}

/// Prints the warning for a list of the subject, if it needs one.
pub(super) async fn warn(router: &Router, subject: Subject) {
    Visibility::read(router).await.warn(subject);
}

impl Visibility {
    pub(super) async fn read(router: &Router) -> Self {
        let ask = async || match requests::send(router, To::Any, &DescribeView, RequestMode::Plain)
            .await
        {
            Ok(view) => Ok(Self::Described(view)),
            Err(error) if error.is_retriable() => Err(error),
            Err(_) => Ok(Self::Inferred(Evidence::collect(router).await)),
        };
        let timed = router.clock().timeout(TIMEOUT, Box::pin(router.retry(ask)));
        match timed.await {
            Ok(Ok(visibility)) => visibility,
            _ => Self::Silent,
        }
    }

    pub(super) fn of(&self, subject: Subject) -> Sight {
        match self {
            Self::Described(view) => match subject {
                Subject::Topics => narrowed_if(view.hides_topics),
                Subject::Partitions => narrowed_if(view.hides_topics || view.hides_internal_topics),
                Subject::FormerTopics => complete_if(view.may_describe_all_topics),
                Subject::Groups => complete_if(view.may_list_all_groups),
                Subject::Transactions => complete_if(view.may_describe_all_transactions),
            },
            Self::Inferred(evidence) => evidence.of(subject),
            Self::Silent => Sight::Unknown,
        }
    }

    /// Returns the counts of the hidden topics, if the cluster tells them to this user.
    pub(super) fn hidden(&self) -> Option<&PartitionCounts> {
        match self {
            Self::Described(view) => view.hidden.as_ref(),
            Self::Inferred(_) | Self::Silent => None,
        }
    }

    /// Returns the names of the hidden topics, if the user can list them in another way.
    pub(super) fn hidden_names(&self) -> &[String] {
        match self {
            Self::Inferred(evidence) => evidence.hidden_topics.as_deref().unwrap_or_default(),
            Self::Described(_) | Self::Silent => &[],
        }
    }

    /// Returns a warning, unless the user certainly sees all. `what` names the command's result.
    pub(super) fn warning(&self, subject: Subject, what: &str) -> Option<String> {
        let resources = match subject {
            Subject::Topics | Subject::Partitions | Subject::FormerTopics => "topics",
            Subject::Groups => "groups",
            Subject::Transactions => "transactional ids",
        };
        (self.of(subject) != Sight::Complete).then(|| {
            format!(
                "{what} may be incomplete: it has only the {resources} that this user may describe"
            )
        })
    }

    /// Prints the warning for a command's result, if it needs one.
    pub(super) fn warn(&self, subject: Subject) {
        if let Some(warning) = self.warning(subject, "the result") {
            note(&warning);
        } else if matches!(subject, Subject::Groups | Subject::Transactions)
            && self.may_hide_offline_coordinator()
        {
            note("the result may be incomplete: ACLs hide whether a coordinator is down");
        }
    }

    fn may_hide_offline_coordinator(&self) -> bool {
        match self {
            Self::Described(view) => {
                view.hides_internal_topics && self.hidden().is_none_or(|hidden| hidden.offline > 0)
            }
            _ => self.of(Subject::Partitions) != Sight::Complete,
        }
    }
}

impl Evidence {
    async fn collect(router: &Router) -> Self {
        let acls = acls::all(router).await;
        let lacks_authorizer = matches!(acls, Ok(None));
        Self {
            lacks_authorizer,
            may_describe_cluster: acls.is_ok(),
            hidden_topics: match lacks_authorizer {
                true => None,
                false => hidden_topics(router).await.ok(),
            },
        }
    }

    fn of(&self, subject: Subject) -> Sight {
        match (subject, &self.hidden_topics) {
            _ if self.lacks_authorizer => Sight::Complete,
            (Subject::Topics, Some(names)) => {
                narrowed_if(names.iter().any(|name| !is_internal_topic(name)))
            }
            (Subject::Partitions, Some(names)) => narrowed_if(!names.is_empty()),
            (Subject::Groups, _) => complete_if(self.may_describe_cluster),
            _ => Sight::Unknown,
        }
    }
}

fn narrowed_if(is_hidden: bool) -> Sight {
    if is_hidden {
        Sight::Narrowed
    } else {
        Sight::Complete
    }
}

fn complete_if(may_see_all: bool) -> Sight {
    if may_see_all {
        Sight::Complete
    } else {
        Sight::Unknown
    }
}

async fn hidden_topics(router: &Router) -> Result<Vec<String>> {
    let request = ListConfigResourcesRequest::default().with_resource_types(vec![TOPIC]);
    let all = router.send(To::Controller, &request).await?;
    check("the list of all topics", all.error_code, None)?;
    let topics = router
        .send(To::Controller, &strandline_client::metadata_request(None))
        .await?
        .topics;
    let seen: HashSet<_> = topics
        .iter()
        .filter_map(|topic| Some(topic.name.as_ref()?.as_str()))
        .collect();
    let names = all
        .config_resources
        .iter()
        .map(|resource| resource.resource_name.as_str());
    let hidden = names.filter(|name| !seen.contains(name));
    Ok(hidden.map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_broker_proves_only_what_its_responses_show() {
        let with = |hidden_topics| Evidence {
            hidden_topics,
            ..Evidence::default()
        };
        assert_eq!(with(None).of(Subject::Topics), Sight::Unknown);
        let internal = with(Some(vec!["__consumer_offsets".to_owned()]));
        assert_eq!(internal.of(Subject::Topics), Sight::Complete);
        assert_eq!(internal.of(Subject::Partitions), Sight::Narrowed);
        assert_eq!(internal.of(Subject::Transactions), Sight::Unknown);
        let open = Evidence {
            lacks_authorizer: true,
            ..Evidence::default()
        };
        assert_eq!(open.of(Subject::Transactions), Sight::Complete);
    }
}
