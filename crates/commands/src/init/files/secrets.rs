//! The secrets of a new cluster, and the file from which the nodes read them.

/// Each secret has 64 hexadecimal digits, so no file needs to escape it.
pub(crate) struct Secrets {
    pub(super) admin_password: String,
    pub(super) metrics_token: String,
    node_password: String,
    cluster_secret: String,
    recovery_secret: String,
}

pub(crate) fn secret_of(random: [u8; 32]) -> String {
    random.iter().map(|byte| format!("{byte:02x}")).collect()
}

impl Secrets {
    pub(crate) fn new(random: impl Fn() -> [u8; 32]) -> Self {
        let secret = || secret_of(random());
        Self {
            admin_password: secret(),
            metrics_token: secret(),
            node_password: secret(),
            cluster_secret: secret(),
            recovery_secret: secret(),
        }
    }

    pub(crate) fn to_properties(&self) -> String {
        format!(
            "\
# The secrets that server.properties refers to. They are the same on all nodes.
admin.password={}
node.password={}
metrics.token={}
cluster.secret={}
# Without this secret, the cluster cannot be rebuilt from its bucket.
recovery.secret={}
",
            self.admin_password,
            self.node_password,
            self.metrics_token,
            self.cluster_secret,
            self.recovery_secret
        )
    }
}
