//! The commands `strandline drain`, `undrain` and `balance`.

use strandline_balancer::messages::{Command, Query};
use strandline_types::BrokerId;

use crate::admin::connect::with_router;
use crate::admin::error::AdminError;
use crate::admin::options::{BalanceOptions, DrainOptions, UndrainOptions};
use crate::admin::requests;
use crate::admin::session::{output, watch};
use crate::admin::status::{BalanceStatus, DrainStatus, Status};
use crate::admin::text;
use crate::exit::Output;

/// Drains a broker, or only checks whether it is empty.
pub(crate) fn drain(options: &DrainOptions) -> Result<Output, AdminError> {
    let id = BrokerId(options.broker);
    with_router(&options.connect, async |router| {
        if !options.check {
            requests::command(router, Command::Drain(id)).await?;
        }
        let query = async || {
            Ok(DrainStatus::of(
                id,
                &requests::query(router, Query::Drain).await?.plan,
            ))
        };
        let must_wait = !options.check && !options.wait.no_wait;
        let status = watch(query, must_wait.then_some(&options.wait)).await?;
        let has_problems = !status.stays_empty() && !options.wait.no_wait;
        output(&options.connect, &status, status.line(), has_problems)
    })
}

/// Ends the drain of a broker.
pub(crate) fn undrain(options: &UndrainOptions) -> Result<Output, AdminError> {
    let id = BrokerId(options.broker);
    with_router(&options.connect, async |router| {
        requests::command(router, Command::Undrain(id)).await?;
        let status = DrainStatus::of(id, &requests::query(router, Query::Drain).await?.plan);
        let text =
            format!("broker {id} is not draining; 'strandline balance' moves replicas to it");
        output(&options.connect, &status, text, false)
    })
}

/// Balances the cluster, shows the plan, or withdraws the request.
pub(crate) fn balance(options: &BalanceOptions) -> Result<Output, AdminError> {
    with_router(&options.connect, async |router| {
        match (options.plan, options.cancel) {
            (true, _) => {}
            (false, true) => requests::command(router, Command::CancelBalance).await?,
            (false, false) => requests::command(router, Command::Balance).await?,
        }
        let query = async || {
            requests::query(router, Query::Balance)
                .await
                .map(BalanceStatus::of)
        };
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
