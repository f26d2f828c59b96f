//! The SCRAM credentials in a metadata image.

use std::sync::Arc;

use strandline_types::{ScramCredential, ScramMechanism};

use crate::image::sorted_map::SortedMap;
use crate::record::{Record, UserScramCredentialRecord};

type Users = SortedMap<String, Arc<UserScramCredentialRecord>>;

/// The SCRAM credentials of all users.
#[derive(Debug, Clone, Default)]
pub struct ScramImage {
    sha_256: Users,
    sha_512: Users,
}

impl ScramImage {
    /// Returns a user's credential for one mechanism.
    pub fn get(&self, user: &str, mechanism: ScramMechanism) -> Option<&ScramCredential> {
        self.record(user, mechanism)?.credential.as_ref()
    }

    /// Like [`Self::get`], together with the overlap.
    pub fn record(
        &self,
        user: &str,
        mechanism: ScramMechanism,
    ) -> Option<&UserScramCredentialRecord> {
        self.of(mechanism).get(user).map(|record| &**record)
    }

    /// Returns the users of one mechanism with their credentials, sorted by name.
    pub fn iter(
        &self,
        mechanism: ScramMechanism,
    ) -> impl Iterator<Item = (&str, &ScramCredential)> {
        let all = self.of(mechanism).iter();
        all.filter_map(|(user, record)| Some((user.as_str(), record.credential.as_ref()?)))
    }

    /// Returns `true` if no user has a credential.
    pub fn is_empty(&self) -> bool {
        self.sha_256.len() + self.sha_512.len() == 0
    }

    pub(crate) fn replay(&mut self, record: &UserScramCredentialRecord) {
        let users = match record.mechanism {
            ScramMechanism::Sha256 => &mut self.sha_256,
            ScramMechanism::Sha512 => &mut self.sha_512,
        };
        match &record.credential {
            Some(_) => users.insert(record.user.clone(), Arc::new(record.clone())),
            None => users.remove(&record.user),
        };
    }

    pub(crate) fn records(&self, each: &mut impl FnMut(Record)) {
        for mechanism in ScramMechanism::ALL {
            for (_, record) in self.of(mechanism).iter() {
                each(Record::UserScramCredential((**record).clone()));
            }
        }
    }

    fn of(&self, mechanism: ScramMechanism) -> &Users {
        match mechanism {
            ScramMechanism::Sha256 => &self.sha_256,
            ScramMechanism::Sha512 => &self.sha_512,
        }
    }
}
