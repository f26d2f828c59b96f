//! Declares a struct of metrics, so that each metric's field, name and help stand in one place.

/// Declares a struct of metrics with a function `register`. A field's comment is its metric's help, and
/// must be one line. A counter's name ends in `_total`.
///
/// ```
/// # use prometheus_client::metrics::counter::Counter;
/// strandline_telemetry::metric_set! {
///     /// The metrics of a cache.
///     struct CacheMetrics {
///         /// Reads that found their chunk.
///         hits: Counter = "strandline_hits_total",
///     }
/// }
/// let registry = strandline_telemetry::MetricsRegistry::new();
/// CacheMetrics::register(&registry).hits.inc();
/// let text = registry.encode().unwrap();
/// assert!(text.contains("# HELP strandline_hits Reads that found their chunk.\n"));
/// assert!(text.contains("\nstrandline_hits_total 1\n"));
/// ```
#[macro_export]
macro_rules! metric_set {
    (
        $(#[$attribute:meta])*
        $vis:vis struct $set:ident {
            $(#[doc = $help:literal] $field_vis:vis $field:ident: $kind:ty = $name:literal,)*
        }
        $(with { $($(#[$other_doc:meta])* $other:ident: $other_kind:ty,)* })?
    ) => {
        $(#[$attribute])*
        #[derive(Debug, Clone, Default)]
        $vis struct $set {
            $(#[doc = $help] $field_vis $field: $kind,)*
            $($($(#[$other_doc])* $other: $other_kind,)*)?
        }

        impl $set {
            /// Creates and registers the metrics.
            $vis fn register(mut registry: impl $crate::Registrar) -> Self {
                let set = Self::default();
                $(registry.add($name, $help.trim().trim_end_matches('.'), set.$field.clone());)*
                set
            }
        }
    };
}
