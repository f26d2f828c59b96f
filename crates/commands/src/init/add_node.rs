//! `strandline init add-node`: writes the folder of a broker that does not vote, or of a listed voter that has none.
//!
//! **Crash safety**: the node's folder comes last, so an interrupted command can be repeated. It may
//! leave an id unused.

use std::path::Path;

use strandline_config::HostPort;

use crate::init::arguments::AddNodeOptions;
use crate::init::certificates::Certificates;
use crate::init::error::InitError;
use crate::init::files::layout::{
    ADMIN_PROFILE, ENVIRONMENT, HIGHEST_ID, KEY_STORE, NODES, NewFile, SECRETS, SETTINGS,
    TRUST_STORE,
};
use crate::init::files::{highest_id, prometheus};
use crate::init::folder::{self, Folder, StoredNode};
use crate::init::host::Host;
use crate::init::report::{self, Report};
use crate::init::topology::{self, Node};

/// A folder without [`HIGHEST_ID`] does not show its retired nodes. Ids are given out in order, so
/// theirs are at most this far above the remaining ones.
const SKIPPED_IDS: i32 = 100;

pub(super) fn run(options: &AddNodeOptions, now_seconds: i64) -> Result<Report, InitError> {
    let folder = Folder::open(&options.folder)?;
    let stored = folder.nodes()?;
    let recorded_id = folder.read(HIGHEST_ID)?;
    let recorded_id = recorded_id.as_deref().map(highest_id::parse).transpose();
    let recorded_id =
        recorded_id.map_err(|why| InitError::damaged(&folder.join(HIGHEST_ID), why))?;
    let node = new_node(&stored, recorded_id, options).map_err(InitError::invalid)?;
    let model = model_for(&node, &stored);
    let model = model.map_err(|why| InitError::damaged(&folder.join(NODES), why))?;
    let model_path = folder.join(model.folder.join(SETTINGS));
    let settings = model.settings.for_node(&node);
    let settings = settings.map_err(|why| InitError::damaged(&model_path, why))?;
    let certificates = Certificates::for_cluster(&folder, &options.certificates, now_seconds)?;
    let checked = certificates.require(node.id, &node.host)?;
    let secrets = folder.parse(model.folder.join(SECRETS), |text| {
        Ok::<_, String>(text.to_owned())
    })?;
    let mut files = vec![
        NewFile::public(SETTINGS, settings.text()),
        NewFile::secret(SECRETS, secrets),
        NewFile::secret(KEY_STORE, checked.keys.to_pem()),
        NewFile::public(TRUST_STORE, certificates.trusted.to_pem()),
    ];
    let environment = folder.read(model.folder.join(ENVIRONMENT))?;
    files.extend(environment.map(|text| NewFile::secret(ENVIRONMENT, text)));
    let own_folder = folder.join(NODES).join(node.host.as_str());
    folder::check_absent(&own_folder)?;
    let target = prometheus::target(&node.host, settings.http_port());
    // A voter's id can be lower than a retired one, so it starts no record.
    if recorded_id.map_or(!node.is_voter, |recorded| recorded < node.id) {
        folder.replace(&highest_id::file(node.id))?;
    }
    folder.add(&target)?;
    folder::create(&own_folder, &files)?;

    let mut warnings = warnings(&stored, model, &node);
    warnings.extend(checked.warning(node.id));
    if recorded_id.is_none() && !node.is_voter {
        warnings.push(format!(
            "the folder had no file {HIGHEST_ID}, so the node's id skips {SKIPPED_IDS} that retired nodes may have had"
        ));
    }
    let table = report::nodes([(&node, checked.expiry.certificate_seconds)].into_iter());
    Ok(Report {
        text: format!(
            "{table}\n\nIt has the settings of node {}.\n{}",
            model.id,
            steps(&options.folder, &node, &target)
        ),
        warnings,
        new_hosts: vec![node.host],
    })
}

fn new_node(
    stored: &[StoredNode],
    recorded_id: Option<i32>,
    options: &AddNodeOptions,
) -> Result<Node, String> {
    let host = &options.node.host;
    for other in stored {
        if other.hosts.contains(host) {
            return Err(format!("{host} is already node {}", other.id));
        }
        if let Some(first) = other.hosts.first() {
            topology::check_hosts(&[first, host])?;
        }
    }
    let is_at_host = |(_, address): &(i32, HostPort)| {
        Host::parse(&address.host).is_ok_and(|listed| listed == *host)
    };
    if let Some((id, _)) = vacant_voters(stored).into_iter().find(is_at_host) {
        return Ok(Node {
            id,
            host: host.clone(),
            zone: options.node.zone.clone(),
            is_voter: true,
        });
    }
    // A voter keeps its id even if its folder is missing.
    let voters = stored.iter().flat_map(|other| other.settings.voters());
    let ids = stored.iter().map(|other| other.id);
    let highest = ids.chain(voters.map(|(id, _)| id)).max().unwrap_or(0);
    let highest = match recorded_id {
        Some(recorded) => highest.max(recorded),
        None => highest.saturating_add(SKIPPED_IDS),
    };
    Ok(Node {
        id: highest.checked_add(1).ok_or("no higher node.id is left")?,
        host: host.clone(),
        zone: options.node.zone.clone(),
        is_voter: false,
    })
}

/// Returns the listed voters that have no folder, such as a removed one.
fn vacant_voters(stored: &[StoredNode]) -> Vec<(i32, HostPort)> {
    let newest_list = stored.last().map(|other| other.settings.voters());
    let mut voters = newest_list.unwrap_or_default();
    voters.retain(|(id, _)| stored.iter().all(|other| other.id != *id));
    voters
}

/// Returns the node whose settings the new one gets.
fn model_for<'a>(node: &Node, stored: &'a [StoredNode]) -> Result<&'a StoredNode, &'static str> {
    if !node.is_voter {
        let broker = stored.iter().rfind(|other| other.settings.is_broker());
        return broker.ok_or("found no broker");
    }
    let lists =
        |other: &StoredNode, id: i32| other.settings.voters().iter().any(|voter| voter.0 == id);
    let voter = stored
        .iter()
        .rfind(|other| lists(other, other.id) && lists(other, node.id));
    voter.ok_or("found no other voter whose settings list this one")
}

fn warnings(stored: &[StoredNode], model: &StoredNode, node: &Node) -> Vec<String> {
    let mut warnings = Vec::new();
    let is_in_zone = |other: &StoredNode| other.settings.get("broker.rack") == Some(&node.zone);
    if !stored.iter().any(is_in_zone) {
        warnings.push(format!(
            "no other node is in the zone {}: check the spelling",
            node.zone
        ));
    }
    if model.settings.voters().len() < 3 {
        warnings.push(
            "the cluster still has one voter, and tolerates no failure of it: see docs/reference/init.md"
                .to_owned(),
        );
    }
    for (id, address) in vacant_voters(stored) {
        if !node.is_voter {
            warnings.push(format!(
                "voter {id} at {address} has no folder, and the new node does not vote: if that voter is gone, the quorum tolerates one failure less. To replace it, see docs/operations/scale-and-restart.md"
            ));
        }
    }
    if model.hosts.len() > 1 {
        warnings.push(format!(
            "node {} advertises several hosts, and the new node only {}: check its {SETTINGS}",
            model.id, node.host
        ));
    }
    warnings
}

fn steps(folder: &Path, node: &Node, target: &NewFile) -> String {
    format!(
        "\
1. To start the node, {start}
2. Give it a share of the partitions:
    strandline balance --command-config {admin}
3. Give {target} to Prometheus.
4. Back up {folder} again.",
        start = report::start_steps(folder, node.host.as_str()),
        admin = folder.join(ADMIN_PROFILE).display(),
        target = folder.join(&target.path).display(),
        folder = folder.display(),
    )
}
