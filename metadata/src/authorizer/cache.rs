//! Remembers one connection's access to topics until the ACLs change.

use strandline_types::Operations;

use crate::image::{AclGeneration, AclsImage};

/// Limits the memory of one connection. Further topics are decided again for each request.
const MAX_BYTES: usize = 32 << 10;

type Decision = (Box<str>, Operations);

/// The operations that one client may perform on the topics that it has used.
#[derive(Debug, Default)]
pub struct TopicDecisions {
    generation: AclGeneration,
    /// Sorted by topic name.
    decisions: Vec<Decision>,
    bytes: usize,
}

impl TopicDecisions {
    /// Returns the result of `decide`, or its earlier result for the same topic and the same ACLs.
    pub fn get_or_decide(
        &mut self,
        acls: &AclsImage,
        topic: &str,
        decide: impl FnOnce() -> Operations,
    ) -> Operations {
        if !acls.has_generation(&self.generation) {
            *self = Self {
                generation: acls.generation(),
                ..Self::default()
            };
        }
        let at = match self.decisions.binary_search_by(|it| (*it.0).cmp(topic)) {
            Ok(at) => return self.decisions[at].1,
            Err(at) => at,
        };
        let (operations, bytes) = (decide(), self.bytes + size_of::<Decision>() + topic.len());
        if bytes <= MAX_BYTES {
            self.bytes = bytes;
            self.decisions.insert(at, (topic.into(), operations));
        }
        operations
    }
}
