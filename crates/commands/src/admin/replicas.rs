//! The commands `strandline drain`, `undrain` and `balance`.

use strandline_balancer::messages::{Command, Query};
use strandline_types::BrokerId;

use crate::admin::client::AdminError;
use crate::admin::options::{BalanceOptions, DrainOptions, UndrainOptions};
use crate::admin::session::{output, watch, with_client};
use crate::admin::status::{BalanceStatus, DrainStatus, Status};
use crate::admin::text;
use crate::exit::Output;

/// Drains a broker, or only checks whether it is empty.
pub(crate) fn drain(options: &DrainOptions) -> Result<Output, AdminError> {
    let id = BrokerId(options.broker);
    with_client(&options.connect, async |client| {
        if !options.check {
            client.command(Command::Drain(id)).await?;
        }
        let query = async || Ok(DrainStatus::of(id, &client.query(Query::Drain).await?.plan));
        let must_wait = !options.check && !options.wait.no_wait;
        let status = watch(query, must_wait.then_some(&options.wait)).await?;
        let has_problems = !status.stays_empty() && !options.wait.no_wait;
        output(&options.connect, &status, status.line(), has_problems)
    })
}

/// Ends the drain of a broker.
pub(crate) fn undrain(options: &UndrainOptions) -> Result<Output, AdminError> {
    let id = BrokerId(options.broker);
    with_client(&options.connect, async |client| {
        client.command(Command::Undrain(id)).await?;
        let status = DrainStatus::of(id, &client.query(Query::Drain).await?.plan);
        let text =
            format!("broker {id} is not draining; 'strandline balance' moves replicas to it");
        output(&options.connect, &status, text, false)
    })
}

/// Balances the cluster, shows the plan, or withdraws the request.
pub(crate) fn balance(options: &BalanceOptions) -> Result<Output, AdminError> {
    with_client(&options.connect, async |client| {
        match (options.plan, options.cancel) {
            (true, _) => {}
            (false, true) => client.command(Command::CancelBalance).await?,
            (false, false) => client.command(Command::Balance).await?,
        }
        let query = async || client.query(Query::Balance).await.map(BalanceStatus::of);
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
