//! The values of the topic settings `strandline.table.*`.

use crate::value::{Field, Value, choice};

choice! {
    /// `strandline.table.format`: whether a topic is also written as a table.
    TableFormat {
        /// No records are converted.
        #[default]
        None = "none",
        /// Parquet files.
        Parquet = "parquet",
    }
}

choice! {
    /// `strandline.table.value`: how a table stores the values of records.
    TableValue {
        /// One binary column.
        #[default]
        Bytes = "bytes",
        /// One column for each field of a JSON object.
        Json = "json",
        /// One column for each field of the schema in the registry.
        Registry = "registry",
    }
}

choice! {
    /// `strandline.table.history.order`: where the conversion of a topic's history starts.
    HistoryOrder {
        /// At the log start.
        #[default]
        Oldest = "oldest",
        /// At the newest records.
        Newest = "newest",
    }
}

choice! {
    /// `strandline.table.key`: how a table stores the keys of records.
    TableKey {
        /// One binary column.
        #[default]
        Bytes = "bytes",
        /// Also a column with the type of the schema in the registry.
        Registry = "registry",
    }
}

choice! {
    /// `strandline.table.catalog.auth`: how the broker logs in to the Iceberg catalogue.
    CatalogAuth {
        /// With OAuth client credentials or a token, if they are set.
        #[default]
        OAuth = "oauth",
        /// With its credentials for AWS.
        SigV4 = "sigv4",
        /// With its credentials for Google Cloud.
        Google = "google",
    }
}

pub(crate) fn is_table_name(name: &str) -> bool {
    name.len() <= 255
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
}
