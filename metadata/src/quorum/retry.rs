//! Repeats the requests without which a node cannot start. A controller may be lost or replaced during any of them.

use std::time::Duration;

use strandline_env::Clock;

use crate::error::RequestError;

/// Time between two attempts.
const PAUSE: Duration = Duration::from_millis(200);

/// Calls `ask` until a controller has decided the request, or until the metadata of this node have `stopped`.
pub(crate) async fn until_decided<T, F: Future<Output = Result<T, RequestError>>>(
    ask: impl Fn() -> F,
    stopped: impl Future<Output = String>,
    clock: &Clock,
) -> Result<T, RequestError> {
    let mut stopped = std::pin::pin!(stopped);
    loop {
        let error = match ask().await {
            Err(error @ (RequestError::Timeout | RequestError::Unavailable(_))) => error,
            decided => return decided,
        };
        if let Ok(why) = clock.timeout(PAUSE, &mut stopped).await {
            return Err(RequestError::Unavailable(why));
        }
        tracing::warn!(%error, "the metadata quorum has no controller that answers: asking again");
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_start_outlasts_lost_controllers_but_not_its_own_log() {
        let (lost, clock) = (
            |why: &str| Err(RequestError::Unavailable(why.to_owned())),
            Clock::system(),
        );
        let answers = RefCell::new(vec![Ok(7), Err(RequestError::Timeout), lost("deposed")]);
        let ask = || ready(answers.borrow_mut().pop().unwrap());
        assert_eq!(until_decided(ask, pending(), &clock).await, Ok(7));
        let failed = until_decided(|| ready(lost("deposed")), ready("disk".to_owned()), &clock);
        assert_eq!(failed.await, lost("disk"));
    }
}
