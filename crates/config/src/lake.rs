//! The values of the topic settings `strandline.table.*`.

use crate::value::{Field, Value};

macro_rules! choice {
    ($(#[$doc:meta])* $name:ident { $($(#[$about:meta])* $variant:ident = $word:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
        pub enum $name {
            $($(#[$about])* $variant,)+
        }

        impl $name {
            pub(crate) const NAMES: &[&str] = &[$($word),+];
        }

        impl Field for $name {
            fn from_value(value: Option<&Value>) -> Option<Self> {
                match value? {
                    $(Value::Text(text) if text == $word => Some(Self::$variant),)+
                    _ => None,
                }
            }
        }
    };
}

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
