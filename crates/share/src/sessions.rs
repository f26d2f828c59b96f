//! The share sessions of a broker. A session has the partitions that a member fetches, and ends with
//! the connection that opened it. Rules: SG-20.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_types::TopicId;

/// The epoch of a fetch that opens a session.
pub const OPEN_EPOCH: i32 = 0;
/// The epoch of a request that closes its session.
pub const CLOSE_EPOCH: i32 = -1;

/// The memory for the ids and the partitions of all sessions.
const MAX_BYTES: usize = 16 << 20;
/// One session cannot take the memory of all others.
const MAX_PARTITIONS: usize = 20_000;

/// A topic and a partition index.
pub type PartitionId = (TopicId, i32);

/// A member of a share group.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Member {
    /// The group.
    pub group_id: Arc<str>,
    /// The id that the member has chosen.
    pub member_id: Arc<str>,
}

/// Why a request cannot use a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SessionError {
    /// The member must open a new session.
    #[error("the member has no share session on this broker")]
    NotFound,
    /// A request was lost or repeated.
    #[error("the share session expects another epoch than {0}")]
    WrongEpoch(i32),
    /// The broker has too many sessions.
    #[error("the broker has reached group.share.max.share.sessions={0}")]
    TooMany(usize),
    /// The sessions have too many partitions.
    #[error(
        "a share session can have {MAX_PARTITIONS} partitions, and all sessions {MAX_BYTES} bytes"
    )]
    TooLarge,
}

/// What one fetch reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SessionView {
    /// All partitions, sorted.
    pub partitions: Arc<[PartitionId]>,
    /// The partitions that this fetch has added, sorted.
    pub added: Vec<PartitionId>,
    /// Grows with each fetch, so that the partitions can take turns.
    pub turn: usize,
}

#[derive(Debug)]
struct Session {
    next_epoch: i32,
    connection: u64,
    partitions: Arc<[PartitionId]>,
    turn: usize,
}

/// All sessions.
#[derive(Debug, Default)]
pub struct Sessions {
    by_member: BTreeMap<Member, Session>,
    bytes: usize,
}

impl Sessions {
    /// Returns the number of sessions.
    pub fn count(&self) -> usize {
        self.by_member.len()
    }

    /// Opens a session without partitions, which replaces the member's earlier one.
    pub fn open(
        &mut self,
        member: &Member,
        connection: u64,
        max: usize,
    ) -> Result<(), SessionError> {
        self.close(member);
        if self.count() >= max {
            return Err(SessionError::TooMany(max));
        }
        if self.bytes + size(member, &[]) > MAX_BYTES {
            return Err(SessionError::TooLarge);
        }
        self.bytes += size(member, &[]);
        let session = Session {
            next_epoch: 1,
            connection,
            partitions: Arc::new([]),
            turn: self.count(),
        };
        self.by_member.insert(member.clone(), session);
        Ok(())
    }

    /// Checks the epoch of a request in an open session.
    pub fn advance(&mut self, member: &Member, epoch: i32) -> Result<(), SessionError> {
        if epoch == OPEN_EPOCH {
            return Err(SessionError::WrongEpoch(epoch));
        }
        let session = self
            .by_member
            .get_mut(member)
            .ok_or(SessionError::NotFound)?;
        if epoch == session.next_epoch {
            session.next_epoch = epoch.checked_add(1).unwrap_or(1);
        } else if epoch != CLOSE_EPOCH {
            return Err(SessionError::WrongEpoch(epoch));
        }
        Ok(())
    }

    /// Applies the partitions of a fetch to its session.
    pub fn fetch(
        &mut self,
        member: &Member,
        mut added: Vec<PartitionId>,
        mut forgotten: Vec<PartitionId>,
    ) -> Result<SessionView, SessionError> {
        let session = self
            .by_member
            .get_mut(member)
            .ok_or(SessionError::NotFound)?;
        if added.len().max(forgotten.len()) > MAX_PARTITIONS {
            return Err(SessionError::TooLarge);
        }
        added.retain(|partition| session.partitions.binary_search(partition).is_err());
        if !added.is_empty() || !forgotten.is_empty() {
            added.sort_unstable();
            added.dedup();
            forgotten.sort_unstable();
            let mut all = [&*session.partitions, &added].concat();
            all.retain(|partition| forgotten.binary_search(partition).is_err());
            all.sort();
            let bytes = self.bytes - size(member, &session.partitions) + size(member, &all);
            if all.len() > MAX_PARTITIONS || bytes > MAX_BYTES {
                return Err(SessionError::TooLarge);
            }
            self.bytes = bytes;
            session.partitions = all.into();
        }
        let turn = session.turn;
        session.turn = turn.wrapping_add(1);
        Ok(SessionView {
            partitions: Arc::clone(&session.partitions),
            added,
            turn,
        })
    }

    /// Ends a member's session, if it has one.
    pub fn close(&mut self, member: &Member) {
        if let Some(session) = self.by_member.remove(member) {
            self.bytes -= size(member, &session.partitions);
        }
    }

    /// Ends the sessions of a connection, and returns their members.
    pub fn disconnect(&mut self, connection: u64) -> Vec<Member> {
        let own = self
            .by_member
            .iter()
            .filter(|(_, session)| session.connection == connection);
        let members: Vec<_> = own.map(|(member, _)| member.clone()).collect();
        members.iter().for_each(|member| self.close(member));
        members
    }
}

fn size(member: &Member, partitions: &[PartitionId]) -> usize {
    member.group_id.len() + member.member_id.len() + size_of_val(partitions)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: usize) -> Member {
        Member {
            group_id: "g".into(),
            member_id: id.to_string().into(),
        }
    }

    fn ids(indexes: impl IntoIterator<Item = i32>) -> Vec<PartitionId> {
        indexes
            .into_iter()
            .map(|index| (TopicId::ZERO, index))
            .collect()
    }

    #[test]
    fn each_epoch_is_accepted_once() {
        let mut sessions = Sessions::default();
        let a = &member(0);
        assert_eq!(sessions.advance(a, 1), Err(SessionError::NotFound));
        sessions.open(a, 7, 1).unwrap();
        let accepted = [0, 2, 1, 1, -2, 2, -1].map(|epoch| sessions.advance(a, epoch).is_ok());
        assert_eq!(accepted, [false, false, true, false, false, true, true]);
    }

    #[test]
    fn a_fetch_adds_and_forgets_partitions() {
        let mut sessions = Sessions::default();
        let a = &member(0);
        sessions.open(a, 7, 1).unwrap();
        sessions.fetch(a, ids([2, 1, 2]), vec![]).unwrap();
        let view = sessions.fetch(a, ids([2, 0]), ids([1])).unwrap();
        assert_eq!(
            (view.partitions.to_vec(), view.added, view.turn),
            (ids([0, 2]), ids([0]), 1)
        );
    }

    #[test]
    fn an_old_connection_does_not_end_the_new_session() {
        let mut sessions = Sessions::default();
        let a = member(0);
        sessions.open(&a, 7, 1).unwrap();
        sessions.open(&a, 8, 1).unwrap();
        assert_eq!(
            sessions.open(&member(1), 9, 1),
            Err(SessionError::TooMany(1))
        );
        assert_eq!(
            (sessions.disconnect(7), sessions.disconnect(8)),
            (vec![], vec![a])
        );
    }

    #[test]
    fn memory_is_bounded_and_returned() {
        let mut sessions = Sessions::default();
        let refused = (0..100).find(|id| {
            sessions.open(&member(*id), 7, 100).unwrap();
            sessions
                .fetch(&member(*id), ids(0..20_000), vec![])
                .is_err()
        });
        assert_eq!(refused, Some(41));
        assert_eq!(
            sessions.fetch(&member(0), ids([-1]), vec![]),
            Err(SessionError::TooLarge)
        );
        sessions.disconnect(7);
        assert_eq!(sessions.bytes, 0);
    }
}
