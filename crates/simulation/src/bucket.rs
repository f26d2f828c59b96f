//! A simulated bucket that stores the tiered records and rejects leaders of earlier epochs.

use crate::broker::Broker;
use crate::events::Entry;

#[derive(Debug, Default)]
pub(crate) struct Bucket {
    pub(crate) entries: Vec<Entry>,
    /// Epoch of the last leader that wrote to the bucket.
    epoch: i32,
}

impl Bucket {
    /// Uploads the records below the broker's high watermark if the broker considers itself leader
    /// and is not fenced.
    pub(crate) fn upload(&mut self, broker: &Broker) {
        let leadership = broker.leadership.as_ref();
        let Some(leadership) = leadership.filter(|leadership| leadership.epoch >= self.epoch)
        else {
            return;
        };
        if let Some(new) = broker.log.get(self.entries.len()..broker.high_watermark) {
            self.entries.extend(new);
            self.epoch = leadership.epoch;
        }
    }

    /// Fences earlier leaders. If the new leader lacks tiered records, restores its log from the
    /// bucket.
    pub(crate) fn take_over(&mut self, leader: &mut Broker, epoch: i32) {
        self.epoch = epoch;
        if !leader.log[..leader.written].starts_with(&self.entries) {
            leader.restart_after(&self.entries);
        }
    }
}
