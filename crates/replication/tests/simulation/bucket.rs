//! The cold tier of the partition: one chain, which refuses leaders of earlier epochs.

use crate::broker::{Broker, Entry};

#[derive(Debug, Default)]
pub(crate) struct Bucket {
    pub(crate) entries: Vec<Entry>,
    /// Epoch of the last leader that wrote.
    epoch: i32,
}

impl Bucket {
    /// A broker that believes that it leads uploads what it believes to be committed.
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

    /// A leader that may lack committed records fences earlier leaders, and continues after the tiered records.
    pub(crate) fn take_over(&mut self, leader: &mut Broker, epoch: i32) {
        self.epoch = epoch;
        if !leader.log[..leader.written].starts_with(&self.entries) {
            leader.restart_after(&self.entries);
        }
    }
}
