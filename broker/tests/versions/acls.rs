//! Tests every version of the ACL APIs. `tests/stories/acls.py` tests the permissions of all APIs.

use m::create_acls_request::AclCreation;
use m::delete_acls_request::DeleteAclsFilter;

use super::*;

const AUTHORIZER: &str =
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const ANY: i8 = 1;

/// Allows a user to read a topic.
fn creation(topic: &str) -> AclCreation {
    AclCreation::default()
        .with_resource_type(2)
        .with_resource_name(text(topic))
        .with_resource_pattern_type(3)
        .with_principal(text("User:a"))
        .with_host(text("*"))
        .with_operation(3)
        .with_permission_type(3)
}

fn create(broker: &Broker, version: i16, creations: Vec<AclCreation>) -> Vec<i16> {
    let request = m::CreateAclsRequest::default().with_creations(creations);
    let response: m::CreateAclsResponse = broker.call(version, &request);
    response
        .results
        .iter()
        .map(|result| result.error_code)
        .collect()
}

/// Returns the error code and the number of resources.
fn describe(broker: &Broker, version: i16) -> (i16, usize) {
    let request = m::DescribeAclsRequest::default()
        .with_resource_type_filter(ANY)
        .with_resource_name_filter(None)
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY);
    let response: m::DescribeAclsResponse = broker.call(version, &request);
    (response.error_code, response.resources.len())
}

/// Sends an invalid filter and one for all ACLs. Returns their error codes and numbers of ACLs.
fn delete(broker: &Broker, version: i16) -> Vec<(i16, usize)> {
    let all = DeleteAclsFilter::default()
        .with_resource_type_filter(ANY)
        .with_resource_name_filter(None)
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY);
    let filters = vec![all.clone().with_operation(99), all];
    let request = m::DeleteAclsRequest::default().with_filters(filters);
    let response: m::DeleteAclsResponse = broker.call(version, &request);
    let results = response.filter_results.iter();
    results
        .map(|result| (result.error_code, result.matching_acls.len()))
        .collect()
}

//
#[test]
fn every_version_changes_acls_and_reports_invalid_entries_in_order() {
    let broker = Broker::start(&[AUTHORIZER, "super.users=User:ANONYMOUS"]);
    for version in versions("CreateAcls") {
        let any = creation("a").with_operation(ANY);
        assert_eq!(create(&broker, version, vec![any, creation("c")]), [-1; 2]);
        let unknown = creation("a").with_operation(99);
        let creations = vec![unknown, creation("a"), creation(""), creation("b")];
        assert_eq!(create(&broker, version, creations), [42, 0, 42, 0]);
        assert_eq!(describe(&broker, version), (0, 2));
        assert_eq!(delete(&broker, version), [(42, 0), (0, 2)]);
        assert_eq!(describe(&broker, version), (0, 0));
    }
}

// The broker checks the ids before the permission.
#[test]
fn the_id_0_closes_the_connection() {
    let broker = Broker::start(&[AUTHORIZER]);
    let filter = DeleteAclsFilter::default();
    for version in versions("CreateAcls") {
        let mut connections = [(); 3].map(|()| broker.connect());
        let creations = vec![creation("a"), creation("b").with_permission_type(0)];
        connections[0].send_request(
            version,
            &m::CreateAclsRequest::default().with_creations(creations),
        );
        connections[1].send_request(
            version,
            &m::DeleteAclsRequest::default().with_filters(vec![filter.clone()]),
        );
        connections[2].send_request(version, &m::DescribeAclsRequest::default());
        for connection in connections {
            assert!(connection.rest().is_empty());
        }
    }
}

#[test]
fn the_acl_apis_need_an_authorizer() {
    let broker = Broker::start(&[]);
    assert_eq!(create(&broker, 3, vec![creation("a")]), [54]);
    assert_eq!(describe(&broker, 3), (54, 0));
    assert_eq!(delete(&broker, 3), [(54, 0); 2]);
}

//
#[test]
fn a_resource_may_be_open_until_it_has_an_acl() {
    let broker = Broker::start(&[AUTHORIZER, "allow.everyone.if.no.acl.found=true"]);
    assert_eq!(create(&broker, 3, vec![creation("a")]), [0]);
    assert_eq!(
        produce(&broker, 9, "a", batch(Compression::None, 1, 0)).0,
        29
    );
    assert_eq!(
        produce(&broker, 9, "b", batch(Compression::None, 1, 0)).0,
        3
    );
}

//
#[test]
fn a_denied_client_creates_no_internal_topic() {
    let broker = Broker::start(&[AUTHORIZER]);
    let request = m::FindCoordinatorRequest::default().with_key(text("g"));
    let response: m::FindCoordinatorResponse = broker.call(3, &request);
    assert_eq!(response.error_code, 30);
    let broker = broker.kill_and_restart(&[]);
    let response: m::MetadataResponse = broker.call(0, &m::MetadataRequest::default());
    assert_eq!(response.topics, []);
}
