//! The commands `strandline drain`, `undrain` and `balance`.

use strandline_calls::commands::{Balance, CancelBalance, Drain, PlanBalance, PlanDrain, Undrain};
use strandline_types::BrokerId;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::options::{BalanceOptions, DrainOptions, UndrainOptions};
use crate::admin::requests::ask;
use crate::admin::session::{output, watch};
use crate::admin::status::{BalanceStatus, DrainStatus, Status};
use crate::admin::text;
use crate::exit::Output;

/// Drains a broker, or only checks whether it is empty.
pub(crate) fn drain(options: &DrainOptions) -> Result<Output, AdminError> {
    let id = BrokerId(options.broker);
    with_change(&options.connect, !options.check, async |router| {
        if !options.check {
            ask(router, Drain(id)).await?;
        }
        let query = async || Ok(DrainStatus::of(id, &ask(router, PlanDrain).await?.plan));
        let must_wait = !options.check && !options.wait.no_wait;
        let status = watch(query, must_wait.then_some(&options.wait)).await?;
        let has_problems = !status.stays_empty() && !options.wait.no_wait;
        output(&options.connect, &status, status.line(), has_problems)
    })
}

/// Ends the drain of a broker.
pub(crate) fn undrain(options: &UndrainOptions) -> Result<Output, AdminError> {
    let id = BrokerId(options.broker);
    with_change(&options.connect, true, async |router| {
        ask(router, Undrain(id)).await?;
        let status = DrainStatus::of(id, &ask(router, PlanDrain).await?.plan);
        let text =
            format!("broker {id} is not draining; 'strandline balance' moves replicas to it");
        output(&options.connect, &status, text, false)
    })
}

/// Balances the cluster, shows the plan, or withdraws the request.
pub(crate) fn balance(options: &BalanceOptions) -> Result<Output, AdminError> {
    with_change(&options.connect, !options.plan, async |router| {
        match (options.plan, options.cancel) {
            (true, _) => {}
            (false, true) => ask(router, CancelBalance).await?,
            (false, false) => ask(router, Balance).await?,
        }
        let query = async || ask(router, PlanBalance).await.map(BalanceStatus::of);
        let must_wait = !options.plan && !options.cancel && !options.wait.no_wait;
        let status = watch(query, must_wait.then_some(&options.wait)).await?;
        let has_problems = must_wait && status.is_working();
        output(
            &options.connect,
            &status,
            text::plan(&status.report),
            has_problems,
        )
    })
}
