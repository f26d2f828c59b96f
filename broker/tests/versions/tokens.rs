//! Tests of the delegation token APIs.

use strandline_wire::ErrorCode;
use strandline_wire::messages as m;

use crate::client::Broker;
use crate::versions;

#[test]
fn an_anonymous_client_may_not_use_tokens() {
    let broker = Broker::start(&[]);
    let expected = ErrorCode::DelegationTokenRequestNotAllowed.code();
    for version in versions("CreateDelegationToken") {
        let request = m::CreateDelegationTokenRequest::default();
        let response: m::CreateDelegationTokenResponse = broker.call(version, &request);
        assert_eq!(response.error_code, expected);
    }
    for version in versions("RenewDelegationToken") {
        let request = m::RenewDelegationTokenRequest::default();
        let response: m::RenewDelegationTokenResponse = broker.call(version, &request);
        assert_eq!(response.error_code, expected);
    }
    for version in versions("ExpireDelegationToken") {
        let request = m::ExpireDelegationTokenRequest::default();
        let response: m::ExpireDelegationTokenResponse = broker.call(version, &request);
        assert_eq!(response.error_code, expected);
    }
    for version in versions("DescribeDelegationToken") {
        let request = m::DescribeDelegationTokenRequest::default();
        let response: m::DescribeDelegationTokenResponse = broker.call(version, &request);
        assert_eq!(response.error_code, expected);
    }
}
