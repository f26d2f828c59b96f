//! Opens the object store and the cold tier at startup.

use std::sync::Arc;

use prometheus_client::registry::Registry;
use strandline_bucket::{
    Bucket, BucketOptions, CloudService, CloudSigner, OpenBucketError, bucket_options,
};
use strandline_config::{BrokerConfig, CatalogAuth};
use strandline_env::{Background, Clock, Parallelism, Shutdown};
use strandline_hosting::index::{IndexMetrics, IndexResources, Indexes};
use strandline_hosting::{Host, jobs, work};
use strandline_lake::{
    CatalogLogin, CatalogOptions, CurrentCatalog, Lake, LakeMetrics, SharedSigner,
};
use strandline_schemas::schema_registry;
use strandline_tables::Tables;
use strandline_telemetry::MetricsRegistry;
use strandline_tiering::{RemoteTier, RemoteTierOptions};
use strandline_types::BrokerId;
use strandline_zones::{ParcelOptions, Parcels};

use crate::broker::Broker;
use crate::server::disk_cache;
use crate::server::error::ServerError;

/// Opens the cold tier without contacting the store. The tier cannot be used until the bucket check
/// unlocks it.
pub(super) fn open_tier(
    config: &BrokerConfig,
    cluster_id: &str,
    registry: &MetricsRegistry,
    clock: &Clock,
) -> Result<Option<Arc<RemoteTier>>, ServerError> {
    let has_tier = config.settings.remote_log_storage_system_enable;
    let cache_disk_bytes = disk_cache::prepare(config, has_tier);
    if !has_tier {
        return Ok(None);
    }
    let store = Store::open(config, Bucket::open, registry, clock)?;
    let tier = store.tier(config, cluster_id, cache_disk_bytes, registry)?;
    tier.set_locked(true);
    Ok(Some(Arc::new(tier)))
}

/// Prepares the replication through the bucket, if there is one.
pub(super) fn open_parcels(host: &Host, registry: &MetricsRegistry) -> Option<Arc<Parcels>> {
    let tier = host.replicas.tier()?;
    let config = host.config.get();
    let mut client = bucket_options(&config, &host.clock);
    client.background = Background::batch_threads("parcel");
    let options = ParcelOptions {
        bucket: Arc::clone(tier.bucket()),
        client,
        cluster_id: tier.cluster_id(),
        node_id: BrokerId(config.settings.node_id),
        memory_bytes: usize::try_from(config.pool_sizes().parcel_bytes).unwrap_or(usize::MAX),
    };
    Some(Parcels::new(options, registry))
}

/// Deletes old parcels, and tests the store after their failures.
pub(super) fn maintain_parcels(broker: &Arc<Broker>, shutdown: &Shutdown) {
    let Some(parcels) = broker.parcels.clone() else {
        return;
    };
    let of = Arc::clone(broker);
    let must_sweep = move || {
        let is_cut_coordinator =
            of.metadata.image().cluster().cut_coordinator() == Some(of.node_id);
        is_cut_coordinator
            && of.zones.are_several()
            && of.replicas.tier().is_some_and(|tier| !tier.is_locked())
    };
    let work = async move { parcels.maintain(must_sweep).await };
    broker
        .tasks
        .spawn_until("maintain the parcels", shutdown, work);
}

/// The bucket, and the threads that read from it.
#[derive(Debug)]
pub(super) struct Store {
    pub(super) bucket: Arc<Bucket>,
    pub(super) downloads: Background,
}

impl Store {
    pub(super) fn open(
        config: &BrokerConfig,
        open: impl FnOnce(&str, BucketOptions, &mut Registry) -> Result<Arc<Bucket>, OpenBucketError>,
        registry: &MetricsRegistry,
        clock: &Clock,
    ) -> Result<Self, ServerError> {
        let raw = registry.raw();
        let mut options = bucket_options(config, clock);
        let pools = config.pool_sizes();
        options.idle_buffer_bytes = usize::try_from(pools.idle_buffer_bytes).unwrap_or(usize::MAX);
        let downloads = Background::threads("store");
        options.background = downloads.clone();
        let connections = Parallelism::get().upload_connections;
        options.max_concurrent_reads = options.max_concurrent_reads.max(2 * connections);
        // The uploads and the cut may both be busy.
        options.max_concurrent_writes = options.max_concurrent_writes.max(2 * connections);
        let url = config.store_url.clone();
        let bucket =
            open(&url, options, &mut raw.lock()).map_err(|source| ServerError::OpenBucket {
                url: url.clone(),
                source,
            })?;
        Ok(Self { bucket, downloads })
    }

    pub(super) fn tier(
        &self,
        config: &BrokerConfig,
        cluster_id: &str,
        cache_disk_bytes: u64,
        registry: &MetricsRegistry,
    ) -> Result<RemoteTier, ServerError> {
        let bucket = Arc::clone(&self.bucket);
        let pools = config.pool_sizes();
        let node_id = BrokerId(config.settings.node_id);
        let ours = &config.strandline;
        let mut options =
            RemoteTierOptions::new(bucket, cluster_id, node_id, config.cache_dir.clone());
        options.downloads = self.downloads.clone();
        options.uploads = Background::threads("upload");
        options.upload_memory_bytes = ours.upload_memory_bytes;
        options.upload_connections = Parallelism::get().upload_connections;
        options.read_ahead_budget_bytes = ours.read_ahead_memory_bytes;
        options.fill_budget_bytes = pools.fill_bytes;
        options.response_budget_bytes = pools.response_slack_bytes;
        options.index_cache_bytes = usize::try_from(pools.index_cache_bytes).unwrap_or(usize::MAX);
        options.cache_write_bytes = pools.cache_write_bytes;
        options.cache_memory_bytes = ours.cache_memory_bytes;
        options.cache_disk_bytes = Some(cache_disk_bytes);
        options.delete_grace_ms = ours.tier_delete_delay_ms;
        if let Some(path) = ours.store_prices_file.clone() {
            let listed = options.prices;
            let prices = strandline_env::text::read_commented_file(&path)
                .and_then(|text| listed.overridden_by(&text).map_err(std::io::Error::other));
            options.prices = prices.map_err(|source| ServerError::Prices { path, source })?;
        }
        Ok(RemoteTier::open(options, &mut registry.raw().lock())?)
    }
}

/// Starts the leaders' background work, if the cold tier is enabled.
pub(super) fn start_tiering(broker: &Broker, registry: &MetricsRegistry, shutdown: &Shutdown) {
    let host = &broker.host();
    let metadata = &broker.metadata;
    let Some(tier) = host.replicas.tier() else {
        return;
    };
    let lake = Lake {
        bucket: Arc::clone(tier.bucket()),
        cpu: Background::threads("table"),
        workers: Arc::new(tokio::sync::Semaphore::new(
            host.config.get().strandline.table_workers,
        )),
        registry: schema_registry(&host.config, &host.clock),
        metrics: LakeMetrics::register(registry),
    };
    let indexes = IndexResources {
        builders: Background::threads("index"),
        lookups: Background::batch_threads("lookup"),
        registry: lake.registry.clone(),
        metrics: IndexMetrics::register(registry),
    };
    work::schedule(host, Indexes::new(host, metadata, indexes), shutdown);
    let config = Arc::clone(&host.config);
    let signer = catalog_signer(&config.get(), &host.clock);
    let options = move || catalog_options(&config.get(), signer.clone());
    let catalog = CurrentCatalog::new(options, host.clock.clone());
    let tables = Tables::new(host, metadata, lake, catalog, shutdown);
    broker.tables.get_or_init(|| tables).start();
    jobs::start_tiering(host, &broker.cleaner, shutdown);
}

/// Returns `None` if the broker has no Iceberg catalogue.
fn catalog_options(config: &BrokerConfig, signer: Option<SharedSigner>) -> Option<CatalogOptions> {
    let ours = &config.strandline;
    let url = ours.table_catalog_url.clone()?;
    let client = ours.table_catalog_oauth_client_id.clone();
    let client = client.zip(ours.table_catalog_oauth_client_secret.as_ref());
    let login = match (client, &ours.table_catalog_token) {
        (Some((id, secret)), _) => CatalogLogin::Client {
            token_url: ours.table_catalog_oauth_token_url.clone(),
            id,
            secret: secret.expose().to_owned(),
            scope: ours.table_catalog_oauth_scope.clone(),
        },
        (None, Some(token)) => CatalogLogin::Token(token.expose().to_owned()),
        (None, None) => CatalogLogin::None,
    };
    let bucket_url = ours.table_catalog_bucket_url.as_ref();
    Some(CatalogOptions {
        url,
        warehouse: ours.table_catalog_warehouse.clone(),
        namespace: ours.table_catalog_namespace.clone(),
        login: signer.map_or(login, CatalogLogin::Cloud),
        bucket_url: bucket_url.unwrap_or(&config.store_url).clone(),
    })
}

/// Returns `None` unless the broker logs in to the catalogue with its cloud credentials.
fn catalog_signer(config: &BrokerConfig, clock: &Clock) -> Option<SharedSigner> {
    let ours = &config.strandline;
    let service = match ours.table_catalog_auth {
        CatalogAuth::OAuth => return None,
        CatalogAuth::SigV4 => CloudService::Aws {
            name: ours.table_catalog_sigv4_service.clone(),
            region: ours.table_catalog_sigv4_region.clone(),
        },
        CatalogAuth::Google => CloudService::Google {
            project: ours.table_catalog_google_project.clone(),
        },
    };
    let signer = CloudSigner::new(service, bucket_options(config, clock));
    Some(SharedSigner(Arc::new(signer)))
}
