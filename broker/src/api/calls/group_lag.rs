//! The handler of `strandline groups describe`.

use strandline_calls::Refusal;
use strandline_console::Caller;
use strandline_reports::groups::GroupView;
use strandline_types::AclOperation::Describe;
use strandline_types::Resource;

use crate::api::calls::commands::require;
use crate::api::context::RequestContext;

/// Checks the permission itself, because a group's lag must not need a controller.
pub(super) async fn describe(
    context: &RequestContext,
    name: &str,
) -> Result<Option<GroupView>, Refusal> {
    // Its ACLs are those of its source, which the console lacks. The command then uses Kafka's requests.
    if context.broker.replay().is_some() {
        return Err(Refusal::TooOld);
    }
    require(context, Describe, Resource::group(name), "")?;
    let console = context.broker.running_console()?;
    let caller = Caller {
        principal: context.client.principal.clone(),
        peer: context.client.peer,
    };
    Box::pin(console.describe_group(&caller, name)).await
}
