//! Encodes and decodes the raft messages between voters. See `docs/formats/controller-protocol.md`.
//!
//! Each request carries the raft id of its target. A node gets a new raft id when its disk is
//! replaced, and can then reject requests that were meant for its old id.

use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};

use crate::codec::{DecodeError, Reader, Writer};
use crate::raft::encoding::{
    decode_entry, decode_opt_log_id, decode_stored_membership, encode_entry, encode_opt_log_id,
    encode_stored_membership, read_vote, write_vote,
};
use crate::raft::types::{LogId, SnapshotMeta, TypeConfig, Vote};

type Append = AppendEntriesRequest<TypeConfig>;

/// A request from one voter to another.
#[derive(Debug)]
pub(crate) enum RaftRequest {
    /// Replicates the leader's entries. A request without entries is a heartbeat.
    Append(Append),
    /// Requests a vote for a candidate.
    Vote(Candidacy),
    /// Checks whether the sender would win an election.
    PreVote(Candidacy),
    /// A part of the leader's snapshot.
    Snapshot(SnapshotPart),
    /// Transfers the leadership to another voter.
    TransferLeader(TransferLeaderRequest<TypeConfig>),
}

/// The fields of a vote or pre-vote request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Candidacy {
    /// The candidate and its new term.
    pub(crate) vote: Vote,
    /// The id of the candidate's last entry.
    pub(crate) last_log_id: Option<LogId>,
    /// Whether the leader of the previous term handed over or exited, which ends its lease.
    pub(crate) is_transfer: bool,
}

impl Candidacy {
    pub(crate) fn new(request: &VoteRequest<TypeConfig>) -> Self {
        Self {
            vote: request.vote,
            last_log_id: request.last_log_id,
            is_transfer: request.leadership_transfer_from.is_some(),
        }
    }

    /// Returns openraft's request for a receiver whose vote is `ours`.
    ///
    /// openraft ignores a lease only if the request names its leader, and the message names none.
    /// A transfer therefore applies to any leader before the candidate's term. A leader that was
    /// elected since the transfer keeps its lease.
    pub(crate) fn into_request(self, ours: Vote) -> VoteRequest<TypeConfig> {
        let ends_lease = self.is_transfer && ours.leader_id.term < self.vote.leader_id.term;
        VoteRequest {
            vote: self.vote,
            last_log_id: self.last_log_id,
            leadership_transfer_from: ends_lease.then_some(ours),
        }
    }

    /// Returns `true` if the candidate is the leader in `ours` and has given up that term.
    ///
    /// A higher term is no proof, because a candidate can send a pre-vote for the next term and
    /// then win the current one. Its last entry shows that it sent the request after it had led.
    pub(crate) fn is_former_leader(&self, ours: Vote) -> bool {
        let has_led = self.last_log_id.map(|id| id.leader_id) == Some(ours.leader_id);
        has_led && self.vote.leader_id.node_id == ours.leader_id.node_id
    }
}

/// A part of a snapshot file. Parts arrive in order; the last one installs the snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SnapshotPart {
    /// The sender's vote, which identifies the leader and its term.
    pub(crate) vote: Vote,
    /// The last log id and the membership in the snapshot.
    pub(crate) meta: SnapshotMeta,
    /// Byte offset of this part in the file.
    pub(crate) position: u64,
    /// Length of the whole file.
    pub(crate) total: u64,
    /// The content of this part.
    pub(crate) bytes: Vec<u8>,
}

/// The response to a [`RaftRequest`].
#[derive(Debug)]
pub(crate) enum RaftReply {
    /// The response to `Append`.
    Appended(Appended),
    /// The response to `Vote` and `PreVote`.
    Voted(VoteResponse<TypeConfig>),
    /// The response to `Snapshot`, with the receiver's vote. The sender aborts if this vote is
    /// higher than its own.
    Snapshot(Vote),
    /// The response to `TransferLeader`.
    Transferred(TransferLeaderResponse<TypeConfig>),
    /// The request was rejected for the given reason.
    Refused(String),
}

/// The result of an append, relative to its request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Appended {
    /// All entries are durable.
    Success,
    /// The entries up to and including this one are durable.
    PartialSuccess(Option<LogId>),
    /// The receiver lacks the entry that precedes the request's entries.
    Conflict,
    /// The receiver has a higher vote than the sender.
    HigherVote(Vote),
}

impl Appended {
    /// Converts openraft's result for a request that ends with the entry `last`.
    pub(crate) fn new(result: &AppendResult<TypeConfig>, last: Option<LogId>) -> Self {
        match *result {
            Ok(matched) if matched == last => Self::Success,
            Ok(matched) => Self::PartialSuccess(matched),
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }

    /// Returns openraft's result for a request with the entries after `prev` up to `last`, or
    /// `None` if that request cannot have this result.
    pub(crate) fn into_result(
        self,
        prev: Option<LogId>,
        last: Option<LogId>,
    ) -> Option<AppendResult<TypeConfig>> {
        match self {
            Self::Success => Some(Ok(last)),
            Self::PartialSuccess(matched) => {
                (prev..=last).contains(&matched).then_some(Ok(matched))
            }
            // Without a hint, the leader finds the last common entry by binary search.
            Self::Conflict => prev.map(|log_id| Err(AppendError::Conflict { log_id, hint: None })),
            Self::HigherVote(vote) => Some(Err(AppendError::HigherVote(vote))),
        }
    }
}

const APPEND: u8 = 1;
const VOTE: u8 = 2;
const PRE_VOTE: u8 = 3;
const SNAPSHOT: u8 = 4;
const TRANSFER_LEADER: u8 = 5;
const REFUSED: u8 = 6;

const SUCCESS: u8 = 0;
const PARTIAL: u8 = 1;
const CONFLICT: u8 = 2;
const HIGHER_VOTE: u8 = 3;

const VOTE_CHANGED: u8 = 1;
const NOT_FLUSHED: u8 = 2;

/// Encodes a request for the voter with the raft id `target`.
pub(crate) fn encode_request(target: u64, request: &RaftRequest, out: &mut Writer) {
    out.uvarint(target);
    match request {
        RaftRequest::Append(request) => {
            out.u8(APPEND);
            write_vote(&request.vote, out);
            encode_opt_log_id(request.prev_log_id.as_ref(), out);
            encode_opt_log_id(request.leader_commit.as_ref(), out);
            out.list(request.entries.iter(), |entry, out| {
                out.bytes(&encode_entry(entry))
            });
        }
        RaftRequest::Vote(request) => {
            out.u8(VOTE);
            write_vote_request(request, out);
        }
        RaftRequest::PreVote(request) => {
            out.u8(PRE_VOTE);
            write_vote_request(request, out);
        }
        RaftRequest::Snapshot(part) => {
            out.u8(SNAPSHOT);
            write_vote(&part.vote, out);
            encode_opt_log_id(part.meta.last_log_id.as_ref(), out);
            encode_stored_membership(&part.meta.last_membership, out);
            out.uvarint(part.position);
            out.uvarint(part.total);
            out.bytes(&part.bytes);
        }
        RaftRequest::TransferLeader(request) => {
            out.u8(TRANSFER_LEADER);
            write_vote(request.from_leader(), out);
            out.uvarint(*request.to_node_id());
            encode_opt_log_id(request.last_log_id(), out);
        }
    }
}

/// Decodes a request and the raft id of its target.
pub(crate) fn decode_request(mut from: Reader<'_>) -> Result<(u64, RaftRequest), DecodeError> {
    let target = from.uvarint()?;
    let request = match from.u8()? {
        APPEND => RaftRequest::Append(read_append(&mut from)?),
        VOTE => RaftRequest::Vote(read_vote_request(&mut from)?),
        PRE_VOTE => RaftRequest::PreVote(read_vote_request(&mut from)?),
        SNAPSHOT => RaftRequest::Snapshot(SnapshotPart {
            vote: read_vote(&mut from)?,
            meta: SnapshotMeta {
                last_log_id: decode_opt_log_id(&mut from)?,
                last_membership: decode_stored_membership(&mut from)?,
            },
            position: from.uvarint()?,
            total: from.uvarint()?,
            bytes: from.bytes()?.to_vec(),
        }),
        TRANSFER_LEADER => {
            let leader = read_vote(&mut from)?;
            let to = from.uvarint()?;
            let last = decode_opt_log_id(&mut from)?;
            RaftRequest::TransferLeader(TransferLeaderRequest::new(leader, to, last))
        }
        value => return Err(DecodeError::value("a raft request", value)),
    };
    from.finish()?;
    Ok((target, request))
}

fn read_append(from: &mut Reader<'_>) -> Result<Append, DecodeError> {
    let vote = read_vote(from)?;
    let prev_log_id = decode_opt_log_id(from)?;
    let leader_commit = decode_opt_log_id(from)?;
    let count = from.count()?;
    let mut entries = Vec::new();
    let mut next = prev_log_id.map_or(0, |id: LogId| id.index.saturating_add(1));
    for _ in 0..count {
        let entry = decode_entry(from.bytes()?)?;
        // openraft requires consecutive indexes. A gap would crash the receiving process.
        if next != entry.log_id.index {
            return Err(DecodeError::value(
                "the sequence of entries",
                entry.log_id.index,
            ));
        }
        next = next.saturating_add(1);
        entries.push(entry);
    }
    Ok(AppendEntriesRequest {
        vote,
        prev_log_id,
        entries,
        leader_commit,
    })
}

fn write_vote_request(request: &Candidacy, out: &mut Writer) {
    write_vote(&request.vote, out);
    encode_opt_log_id(request.last_log_id.as_ref(), out);
    out.bool(request.is_transfer);
}

fn read_vote_request(from: &mut Reader<'_>) -> Result<Candidacy, DecodeError> {
    Ok(Candidacy {
        vote: read_vote(from)?,
        last_log_id: decode_opt_log_id(from)?,
        is_transfer: from.bool()?,
    })
}

pub(crate) fn encode_reply(reply: &RaftReply, out: &mut Writer) {
    match reply {
        RaftReply::Appended(reply) => {
            out.u8(APPEND);
            match reply {
                Appended::Success => out.u8(SUCCESS),
                Appended::PartialSuccess(last) => {
                    out.u8(PARTIAL);
                    encode_opt_log_id(last.as_ref(), out);
                }
                Appended::Conflict => out.u8(CONFLICT),
                Appended::HigherVote(vote) => {
                    out.u8(HIGHER_VOTE);
                    write_vote(vote, out);
                }
            }
        }
        RaftReply::Voted(reply) => {
            out.u8(VOTE);
            write_vote(&reply.vote, out);
            out.bool(reply.vote_granted);
            encode_opt_log_id(reply.last_log_id.as_ref(), out);
        }
        RaftReply::Snapshot(vote) => {
            out.u8(SNAPSHOT);
            write_vote(vote, out);
        }
        RaftReply::Transferred(reply) => {
            out.u8(TRANSFER_LEADER);
            match reply {
                Ok(()) => out.u8(SUCCESS),
                Err(TransferLeaderError::VoteChanged { expected, actual }) => {
                    out.u8(VOTE_CHANGED);
                    write_vote(expected, out);
                    write_vote(actual, out);
                }
                Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
                    out.u8(NOT_FLUSHED);
                    encode_opt_log_id(expected.as_ref(), out);
                    encode_opt_log_id(actual.as_ref(), out);
                }
            }
        }
        RaftReply::Refused(reason) => {
            out.u8(REFUSED);
            out.str(reason);
        }
    }
}

pub(crate) fn decode_reply(mut from: Reader<'_>) -> Result<RaftReply, DecodeError> {
    let reply = match from.u8()? {
        APPEND => RaftReply::Appended(match from.u8()? {
            SUCCESS => Appended::Success,
            PARTIAL => Appended::PartialSuccess(decode_opt_log_id(&mut from)?),
            CONFLICT => Appended::Conflict,
            HIGHER_VOTE => Appended::HigherVote(read_vote(&mut from)?),
            value => return Err(DecodeError::value("the result of an append", value)),
        }),
        VOTE => {
            let vote = read_vote(&mut from)?;
            let granted = from.bool()?;
            RaftReply::Voted(VoteResponse::new(
                vote,
                decode_opt_log_id(&mut from)?,
                granted,
            ))
        }
        SNAPSHOT => RaftReply::Snapshot(read_vote(&mut from)?),
        TRANSFER_LEADER => RaftReply::Transferred(match from.u8()? {
            SUCCESS => Ok(()),
            VOTE_CHANGED => Err(TransferLeaderError::VoteChanged {
                expected: read_vote(&mut from)?,
                actual: read_vote(&mut from)?,
            }),
            NOT_FLUSHED => Err(TransferLeaderError::LogNotFlushed {
                expected: decode_opt_log_id(&mut from)?,
                actual: decode_opt_log_id(&mut from)?,
            }),
            value => return Err(DecodeError::value("the result of a leader transfer", value)),
        }),
        REFUSED => RaftReply::Refused(from.str()?.to_owned()),
        value => return Err(DecodeError::value("a raft reply", value)),
    };
    from.finish()?;
    Ok(reply)
}

#[cfg(test)]
mod tests;
