//! Retries the controller requests that a node sends at startup, so that startup survives a
//! controller failover.

use std::time::Duration;

use strandline_env::Clock;

use crate::error::RequestError;

/// Time between two attempts.
const PAUSE: Duration = Duration::from_millis(200);

/// Calls `submit` until a controller accepts or rejects the request, or until `stopped` completes.
pub(crate) async fn until_decided<T, F: Future<Output = Result<T, RequestError>>>(
    submit: impl Fn() -> F,
    stopped: impl Future<Output = String>,
    clock: &Clock,
) -> Result<T, RequestError> {
    let mut stopped = std::pin::pin!(stopped);
    loop {
        let error = match submit().await {
            Err(error) if error.is_undecided() => error,
            decided => return decided,
        };
        if let Ok(why) = clock.timeout(PAUSE, &mut stopped).await {
            return Err(RequestError::Unavailable(why));
        }
        tracing::warn!(%error, "no controller of the metadata quorum responded; retrying");
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn startup_retries_until_success_or_local_failure() {
        let lost = |why: &str| Err(RequestError::Unavailable(why.to_owned()));
        let clock = Clock::system();
        let answers = RefCell::new(vec![Ok(7), Err(RequestError::Timeout), lost("deposed")]);
        let submit = || ready(answers.borrow_mut().pop().unwrap());
        assert_eq!(until_decided(submit, pending(), &clock).await, Ok(7));
        let failed = until_decided(|| ready(lost("deposed")), ready("disk".to_owned()), &clock);
        assert_eq!(failed.await, lost("disk"));
    }
}
