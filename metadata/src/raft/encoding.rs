//! Encodes and decodes raft log ids, votes, memberships and entries. See
//! `docs/formats/metadata-log.md`.

use std::collections::{BTreeMap, BTreeSet};

use openraft::{BasicNode, EntryPayload};

use crate::codec::{DecodeError, Reader, Writer};
use crate::raft::types::{
    Entry, LeaderId, LogId, Membership, Payload, RecordBatch, StoredMembership, Vote,
};
use crate::record::{decode_records, encode_record};

const BLANK: u8 = 0;
const RECORDS: u8 = 1;
const MEMBERSHIP: u8 = 2;

pub(crate) fn encode_log_id(id: &LogId, out: &mut Writer) {
    out.uvarint(id.leader_id.term);
    out.uvarint(id.leader_id.node_id);
    out.uvarint(id.index);
}

pub(crate) fn decode_log_id(from: &mut Reader<'_>) -> Result<LogId, DecodeError> {
    let leader_id = LeaderId {
        term: from.uvarint()?,
        node_id: from.uvarint()?,
    };
    Ok(LogId {
        leader_id,
        index: from.uvarint()?,
    })
}

pub(crate) fn encode_opt_log_id(id: Option<&LogId>, out: &mut Writer) {
    out.option(id, encode_log_id);
}

pub(crate) fn decode_opt_log_id(from: &mut Reader<'_>) -> Result<Option<LogId>, DecodeError> {
    from.option(decode_log_id)
}

pub(crate) fn write_vote(vote: &Vote, out: &mut Writer) {
    out.uvarint(vote.leader_id.term);
    out.uvarint(vote.leader_id.node_id);
    out.bool(vote.committed);
}

pub(crate) fn read_vote(from: &mut Reader<'_>) -> Result<Vote, DecodeError> {
    let leader_id = LeaderId {
        term: from.uvarint()?,
        node_id: from.uvarint()?,
    };
    Ok(Vote {
        leader_id,
        committed: from.bool()?,
    })
}

pub(crate) fn encode_vote(vote: &Vote) -> Vec<u8> {
    let mut out = Writer::default();
    write_vote(vote, &mut out);
    out.out
}

pub(crate) fn decode_vote(bytes: &[u8]) -> Result<Vote, DecodeError> {
    let mut from = Reader::new(bytes);
    let vote = read_vote(&mut from)?;
    from.finish()?;
    Ok(vote)
}

pub(crate) fn encode_entry(entry: &Entry) -> Vec<u8> {
    let mut out = Writer::default();
    encode_log_id(&entry.log_id, &mut out);
    match &entry.payload {
        EntryPayload::Blank => out.u8(BLANK),
        EntryPayload::Normal(RecordBatch(records)) => {
            out.u8(RECORDS);
            for record in records {
                encode_record(record, &mut out);
            }
        }
        EntryPayload::Membership(membership) => {
            out.u8(MEMBERSHIP);
            encode_membership(membership, &mut out);
        }
    }
    out.out
}

pub(crate) fn decode_entry(bytes: &[u8]) -> Result<Entry, DecodeError> {
    let mut from = Reader::new(bytes);
    let log_id = decode_log_id(&mut from)?;
    let payload: Payload = match from.u8()? {
        BLANK => EntryPayload::Blank,
        RECORDS => {
            let rest = from.take(from.remaining())?;
            EntryPayload::Normal(RecordBatch(decode_records(rest)?))
        }
        MEMBERSHIP => EntryPayload::Membership(decode_membership(&mut from)?),
        value => return Err(DecodeError::value("an entry", value)),
    };
    from.finish()?;
    Ok(Entry { log_id, payload })
}

/// Returns the index of an encoded entry and its encoded records, if it has any.
pub(crate) fn records_of_entry(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let mut from = Reader::new(bytes);
    let index = decode_log_id(&mut from).ok()?.index;
    let has_records = from.u8().ok()? == RECORDS;
    has_records.then_some((index, from.take(from.remaining()).ok()?))
}

pub(crate) fn encode_stored_membership(membership: &StoredMembership, out: &mut Writer) {
    encode_opt_log_id(membership.log_id().as_ref(), out);
    encode_membership(membership.membership(), out);
}

pub(crate) fn decode_stored_membership(
    from: &mut Reader<'_>,
) -> Result<StoredMembership, DecodeError> {
    let log_id = decode_opt_log_id(from)?;
    Ok(StoredMembership::new(log_id, decode_membership(from)?))
}

fn encode_membership(membership: &Membership, out: &mut Writer) {
    out.list(membership.get_joint_config().iter(), |config, out| {
        out.list(config.iter(), |id, out| out.uvarint(*id));
    });
    out.len(membership.nodes().count());
    for (id, node) in membership.nodes() {
        out.uvarint(*id);
        out.str(&node.addr);
    }
}

fn decode_membership(from: &mut Reader<'_>) -> Result<Membership, DecodeError> {
    let configs: Vec<BTreeSet<u64>> = from.list(|from| from.list(Reader::uvarint))?;
    let nodes: BTreeMap<u64, BasicNode> =
        from.list(|from| Ok((from.uvarint()?, BasicNode::new(from.str()?))))?;
    let has_voters = configs.iter().all(|config| !config.is_empty());
    let membership = Membership::new(configs, nodes).ok().filter(|_| has_voters);
    membership.ok_or(DecodeError::Value {
        what: "a membership without voters or addresses",
        value: 0,
    })
}
