//! Remembers one connection's access to topics until the ACLs change.

use strandline_types::{Operations, TopicId};

use crate::image::{AclGeneration, AclsImage};

/// Limits the memory of one connection. Further topics are decided again for each request.
const MAX_BYTES: usize = 32 << 10;

type Decision = (TopicId, Box<str>, Operations);

/// The operations that one client may perform on the topics that it has used.
#[derive(Debug, Default)]
pub struct TopicDecisions {
    generation: AclGeneration,
    /// Sorted by topic id and name.
    decisions: Vec<Decision>,
    bytes: usize,
}

impl TopicDecisions {
    /// Returns the result of `decide`, or its earlier result for the same topic and the same ACLs.
    /// `None` means that the topic's id is unknown, and is not remembered.
    ///
    /// `topic` has the id and the name from the request, of which one is empty. An id never gets
    /// another name, so a decision for an id stays valid.
    pub fn get_or_decide(
        &mut self,
        acls: &AclsImage,
        id: TopicId,
        name: &str,
        decide: impl FnOnce() -> Option<Operations>,
    ) -> Option<Operations> {
        if !acls.has_generation(&self.generation) {
            *self = Self {
                generation: acls.generation(),
                ..Self::default()
            };
        }
        let order =
            |(known_id, known_name, _): &Decision| (*known_id, &**known_name).cmp(&(id, name));
        let at = match self.decisions.binary_search_by(order) {
            Ok(at) => return Some(self.decisions[at].2),
            Err(at) => at,
        };
        let operations = decide()?;
        let bytes = self.bytes + size_of::<Decision>() + name.len();
        if bytes <= MAX_BYTES {
            self.bytes = bytes;
            self.decisions.insert(at, (id, name.into(), operations));
        }
        Some(operations)
    }
}
