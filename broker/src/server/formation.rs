//! Keeps a new, empty cluster from forming on the bucket of a lost one. Rules: H-3.
//!
//! Voters ask before they write any metadata. A broker asks again before its cluster first uses the
//! bucket, because the voters may have had no access to it.

mod removed_voters;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use prometheus_client::registry::Registry;
use strandline_bucket::{Bucket, bucket_options};
use strandline_config::BrokerConfig;
use strandline_cut::{CutError, CutStore, Liveness, LivenessCheck};
use strandline_env::Clock;
use strandline_metadata::{
    FormationGate, Metadata, Permit, has_no_metadata, has_unfinished_rebuild,
};
use strandline_tiering::CopyMark;
use strandline_types::VoterAddress;
use tokio::sync::Mutex;

use crate::server::error::ServerError;
use crate::server::joining_access;
use removed_voters::RemovedVoters;

const CHECK_TIMEOUT: Duration = Duration::from_secs(3);
const LONG_TIMEOUT: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_secs(1);

/// A cluster in the bucket that has topics, and is not known to be alive.
#[derive(Debug, Clone)]
struct SilentCluster {
    id: String,
    has_stopped: bool,
    metadata_offset: i64,
    role: Role,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    /// An original, or the cluster with the configured id.
    Original,
    Copy,
    /// A copy that still ran after an original had stopped. It may have taken over production.
    Successor,
}

/// A cluster in the bucket that has something to lose.
#[derive(Debug)]
struct Watched {
    liveness_check: LivenessCheck,
    /// That of its newest cut.
    metadata_offset: i64,
    is_copy: bool,
}

/// What the node should do.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Verdict {
    Form,
    Wait(String),
    /// The cluster in the bucket has the configured id.
    Refuse(String),
    Rebuild(String),
}

/// `minority_entry` is the last entry of the voters that still have metadata, if there are any.
fn decide(
    silent: &[SilentCluster],
    own_id: Option<&str>,
    may_rebuild: bool,
    minority_entry: Option<u64>,
) -> Verdict {
    let mut candidates = silent.to_vec();
    if silent.iter().any(|cluster| cluster.role == Role::Original) {
        candidates.retain(|cluster| cluster.role != Role::Copy);
    }
    let has_copy = candidates
        .iter()
        .any(|cluster| cluster.role != Role::Original);
    match (candidates.as_slice(), minority_entry) {
        ([lost], _)
            if may_rebuild
                && !has_copy
                && lost.has_stopped
                && minority_entry
                    .is_none_or(|entry| entry.cast_signed() < lost.metadata_offset) =>
        {
            Verdict::Rebuild(lost.id.clone())
        }
        ([], _) | (_, Some(_)) => Verdict::Form,
        _ if has_copy => Verdict::Wait(format!(
            "the bucket holds cluster {}, which shows no sign of life so far, and this node's directories are empty. A copy may have \
             served as production, so set strandline.cluster.id on all nodes: to the cluster to bring back, or to a new id for a new \
             cluster. 'strandline copies' lists and deletes copies",
            ids(&candidates)
        )),
        ([lost], None) if may_rebuild => Verdict::Wait(format!(
            "waiting to be sure that cluster {} has stopped, before its rebuild",
            lost.id
        )),
        ([lost], None) if own_id.is_some() => Verdict::Refuse(lost.id.clone()),
        _ => Verdict::Wait(format!(
            "the bucket holds cluster {}, which shows no sign of life so far, and this node's directories are empty. To bring it back, stop the \
             nodes and run 'strandline rebuild --from URL'. To start a new cluster beside it, give all nodes a new strandline.cluster.id",
            ids(&candidates)
        )),
    }
}

fn ids(silent: &[SilentCluster]) -> String {
    silent
        .iter()
        .map(|cluster| cluster.id.as_str())
        .collect::<Vec<_>>()
        .join(", ")
}

#[derive(Debug, Default)]
struct State {
    bucket: Option<Arc<Bucket>>,
    /// `None` for a cluster that is alive, or has no topics.
    clusters: HashMap<String, Option<Watched>>,
    removed: RemovedVoters,
    last: Option<Verdict>,
}

/// Watches the clusters in the bucket.
#[derive(Debug)]
pub(super) struct Gate {
    config: Arc<BrokerConfig>,
    clock: Clock,
    state: Mutex<State>,
    has_passed: AtomicBool,
    lacks_authorizer: bool,
}

impl Gate {
    pub(super) fn new(config: Arc<BrokerConfig>, clock: &Clock) -> Arc<Self> {
        Arc::new(Self {
            has_passed: AtomicBool::new(!config.settings.remote_log_storage_system_enable),
            lacks_authorizer: joining_access::is_new_and_open(&config),
            config,
            clock: clock.clone(),
            state: Mutex::default(),
        })
    }

    /// Waits until a node without a quorum may create its metadata, or has some.
    pub(super) async fn admit_standalone(&self) -> Result<(), ServerError> {
        let dir = &self.config.metadata_log_dir;
        while has_no_metadata(dir) || has_unfinished_rebuild(dir) {
            match self.check(None, true).await {
                Permit::Continue => break,
                Permit::Wait(why) => warn(&why),
                Permit::Abort => return Err(self.abort_error().await),
            }
        }
        Ok(())
    }

    /// Waits until a cluster that has formed without a look at the bucket may use it. A cluster that
    /// has topics by then only gets a warning.
    pub(super) async fn admit_formed(
        &self,
        metadata: &Metadata,
        may_wait: bool,
    ) -> Result<(), ServerError> {
        let has_own_id = self.config.strandline.cluster_id.is_some();
        let mut has_logged = false;
        while !self.has_passed.load(Ordering::Relaxed)
            && !has_own_id
            && metadata.image().bucket().is_none()
        {
            let silent = self.silent(&mut *self.state.lock().await).await?;
            if silent.is_empty() {
                break;
            }
            if silent.iter().any(|cluster| cluster.has_stopped) {
                warn(&format!(
                    "the bucket holds cluster {}, which shows no sign of life, and this cluster is new. To bring the old one back, empty the \
                 directories of all nodes and run 'strandline rebuild --from URL'. To keep the new one, set strandline.cluster.id={}",
                    ids(&silent),
                    metadata.cluster_id()
                ));
            } else if !std::mem::replace(&mut has_logged, true) {
                tracing::info!(
                    clusters = ids(&silent),
                    "the bucket holds other clusters: looking for their heartbeats"
                );
            }
            if !may_wait || !metadata.image().topics().is_empty() {
                break;
            }
            self.clock.sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Returns why the gate has ended the start.
    pub(super) async fn abort_error(&self) -> ServerError {
        match self.state.lock().await.last.clone() {
            Some(Verdict::Rebuild(id)) => ServerError::MustRebuild(Some(id)),
            // Only the two verdicts that name a cluster end a start.
            None | Some(Verdict::Refuse(_) | Verdict::Form | Verdict::Wait(_)) => {
                ServerError::NeedsRebuild(
                    self.config
                        .strandline
                        .cluster_id
                        .clone()
                        .unwrap_or_default(),
                )
            }
        }
    }

    fn bucket(&self, state: &mut State) -> Option<Arc<Bucket>> {
        if state.bucket.is_none() {
            let options = bucket_options(&self.config, &self.clock);
            // A missing directory holds no cluster, and the cold tier reports the other errors.
            state.bucket =
                Bucket::open_existing(&self.config.store_url, options, &mut Registry::default())
                    .ok();
        }
        state.bucket.clone()
    }

    async fn silent(&self, state: &mut State) -> Result<Vec<SilentCluster>, CutError> {
        let Some(bucket) = &self.bucket(state) else {
            return Ok(Vec::new());
        };
        let own_id = self.config.strandline.cluster_id.as_ref();
        let found = match own_id {
            _ if !state.clusters.is_empty() => state.clusters.keys().cloned().collect(),
            Some(id) => vec![id.clone()],
            None => CutStore::clusters(bucket).await?,
        };
        let mut silent = Vec::new();
        let mut taken = HashMap::new();
        for id in found.iter().filter(|id| !state.clusters.contains_key(*id)) {
            taken.insert(id.clone(), watch(bucket, id, own_id.is_some()).await?);
        }
        state.clusters.extend(taken);
        let originals: Vec<_> = (state.clusters.values().flatten())
            .filter(|watched| !watched.is_copy)
            .map(|watched| watched.liveness_check.clone())
            .collect();
        for (id, entry) in &mut state.clusters {
            let Some(watched) = entry else {
                continue;
            };
            let life = watched.liveness_check.check().await?;
            let has_outlived = |original| watched.liveness_check.has_outlived(original);
            let role = match watched.is_copy {
                false => Role::Original,
                true if originals.iter().any(has_outlived) => Role::Successor,
                true => Role::Copy,
            };
            silent.push(SilentCluster {
                id: id.clone(),
                has_stopped: life == Liveness::Stopped,
                metadata_offset: watched.metadata_offset,
                role,
            });
            if let Liveness::Alive(_) = life {
                // A live cluster with the configured id stays an obstacle.
                *entry = match own_id {
                    Some(_) => watch(bucket, id, true).await?,
                    None => silent.pop().and(None),
                };
            }
        }
        silent.sort_by(|a, b| a.id.cmp(&b.id));
        Ok(silent)
    }

    /// Decides, and makes sure that a rebuild has not left out a member of the lost quorum.
    async fn verdict(
        &self,
        state: &mut State,
        minority_entry: Option<u64>,
        may_form: bool,
    ) -> Result<Verdict, CutError> {
        let silent = self.silent(state).await?;
        let own_id = self.config.strandline.cluster_id.as_deref();
        let verdict = decide(&silent, own_id, self.may_rebuild(), minority_entry);
        Ok(match (&verdict, &state.bucket) {
            (Verdict::Rebuild(id), Some(bucket)) => {
                let obstacle = state.removed.confirm(bucket, &self.config, id).await?;
                obstacle.map_or(verdict, Verdict::Wait)
            }
            (Verdict::Form, _) if !may_form && minority_entry.is_none() => {
                // A cluster that is alive now may be lost by the time that all voters respond.
                state.clusters.clear();
                Verdict::Wait("a new cluster forms only with all listed voters".to_owned())
            }
            _ => verdict,
        })
    }

    fn may_rebuild(&self) -> bool {
        self.config.strandline.instance_disks_enable && self.config.settings.is_broker()
    }

    async fn permit(&self, minority_entry: Option<u64>, may_form: bool) -> Permit {
        let config = &self.config;
        let may_rebuild = self.may_rebuild();
        if self.has_passed.load(Ordering::Relaxed) || minority_entry.is_some() && !may_rebuild {
            return Permit::Continue;
        }
        let mut state = self.state.lock().await;
        if let Some(Verdict::Wait(_)) = state.last {
            self.clock.sleep(PAUSE).await;
        }
        // A node on its own also starts during an outage of the store.
        let needs_store = config.settings.is_broker() && (may_rebuild || config.is_in_cluster())
            || state.last.is_some();
        let timeout = if needs_store {
            LONG_TIMEOUT
        } else {
            CHECK_TIMEOUT
        };
        let outage = "waiting for the object store, which may hold a cluster that these empty directories have lost";
        let verdict = self.verdict(&mut state, minority_entry, may_form);
        let verdict = match self.clock.timeout(timeout, verdict).await {
            Ok(Ok(verdict)) => verdict,
            Ok(Err(CutError::Bucket(error))) if error.is_retriable() && needs_store => {
                Verdict::Wait(format!("{outage}: {error}"))
            }
            Err(_) if needs_store => Verdict::Wait(outage.to_owned()),
            // The check of the bucket reports the error, and `admit_formed` asks again.
            Ok(Err(_)) | Err(_) => return Permit::Continue,
        };
        self.has_passed.store(
            verdict == Verdict::Form && minority_entry.is_none(),
            Ordering::Relaxed,
        );
        match state.last.insert(verdict) {
            Verdict::Form => Permit::Continue,
            Verdict::Wait(why) => Permit::Wait(why.clone()),
            Verdict::Refuse(_) | Verdict::Rebuild(_) => Permit::Abort,
        }
    }
}

impl FormationGate for Gate {
    fn check(&self, minority_entry: Option<u64>, may_form: bool) -> BoxFuture<'_, Permit> {
        Box::pin(self.permit(minority_entry, may_form))
    }

    fn removed_voters(&self) -> BoxFuture<'_, Vec<VoterAddress>> {
        Box::pin(async {
            let config = &self.config;
            if !config.strandline.instance_disks_enable || self.has_passed.load(Ordering::Relaxed) {
                return Vec::new();
            }
            let mut state = self.state.lock().await;
            match self.bucket(&mut state) {
                Some(bucket) => state.removed.get(&bucket, config).await,
                None => Vec::new(),
            }
        })
    }

    fn lacks_authorizer(&self) -> bool {
        self.lacks_authorizer
    }
}

/// Starts to watch a cluster. Returns `None` if it has nothing to lose.
async fn watch(
    bucket: &Arc<Bucket>,
    cluster_id: &str,
    has_own_id: bool,
) -> Result<Option<Watched>, CutError> {
    let cut_store = &CutStore::new(Arc::clone(bucket), cluster_id);
    let Some(number) = cut_store.numbers().await?.pop() else {
        return Ok(None);
    };
    let metadata_offset = match cut_store.read(number).await {
        Ok(cut) if cut.topics.is_empty() && !has_own_id => return Ok(None),
        Ok(cut) => cut.metadata_offset,
        Err(error) if error.is_loss() => -1,
        Err(error) => return Err(error),
    };
    Ok(Some(Watched {
        liveness_check: LivenessCheck::take(cut_store, &[]).await?,
        metadata_offset,
        is_copy: !has_own_id && CopyMark::is_on(bucket, cluster_id).await?,
    }))
}

fn warn(why: &str) {
    tracing::warn!(suppressed = tracing::field::Empty, "{why}");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lost(id: &str, has_stopped: bool) -> SilentCluster {
        SilentCluster {
            id: id.to_owned(),
            has_stopped,
            metadata_offset: 50,
            role: Role::Original,
        }
    }

    #[test]
    fn only_one_stopped_cluster_is_rebuilt_and_only_with_the_setting() {
        let waits = |verdict| matches!(verdict, Verdict::Wait(_));
        assert_eq!(decide(&[], None, true, None), Verdict::Form);
        assert_eq!(
            decide(&[lost("a", true)], None, true, None),
            Verdict::Rebuild("a".into())
        );
        assert_eq!(
            decide(&[lost("a", true)], Some("a"), false, None),
            Verdict::Refuse("a".into())
        );
        assert!(waits(decide(&[lost("a", true)], None, false, None)));
        assert!(waits(decide(&[lost("a", false)], Some("a"), true, None)));
        assert!(waits(decide(
            &[lost("a", true), lost("b", true)],
            None,
            true,
            None
        )));
    }

    #[test]
    fn a_copy_is_never_rebuilt_and_blocks_its_original_only_if_it_has_outlived_it() {
        let copy = |role| SilentCluster {
            role,
            ..lost("copy", true)
        };
        let verdict = |silent: &[SilentCluster]| decide(silent, None, true, None);
        assert_eq!(
            verdict(&[copy(Role::Copy), lost("a", true)]),
            Verdict::Rebuild("a".into())
        );
        for silent in [
            vec![copy(Role::Copy)],
            vec![lost("a", true), copy(Role::Successor)],
        ] {
            let verdict = verdict(&silent);
            assert!(matches!(&verdict, Verdict::Wait(why) if why.contains("strandline copies")));
        }
    }

    #[test]
    fn a_voter_with_current_metadata_prevents_the_rebuild() {
        assert_eq!(
            decide(&[lost("a", true)], None, true, Some(49)),
            Verdict::Rebuild("a".into())
        );
        assert_eq!(
            decide(&[lost("a", true)], None, true, Some(50)),
            Verdict::Form
        );
    }
}
