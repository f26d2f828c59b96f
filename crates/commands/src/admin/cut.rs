//! The `strandline cut` command.

use std::time::Duration;

use strandline_calls::commands::{ListKeptCuts, PurgeCut, TakeCut};
use strandline_calls::history::KeptCut;
use strandline_client::{RequestMode, To};

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::options::CutOptions;
use crate::admin::requests;
use crate::admin::session::output;
use crate::admin::undo::call::note_final;
use crate::exit::Output;
use crate::progress::{size, time};

const CUT_TIMEOUT: RequestMode = RequestMode::Long(Duration::from_secs(3600));

/// Takes a cut, lists the kept cuts, or removes one of them.
pub(crate) fn cut(options: &CutOptions) -> Result<Output, AdminError> {
    with_change(&options.connect, !options.list, async |router| {
        if let Some(number) = options.purge {
            requests::change(router, PurgeCut(number)).await?;
            note_final("the removal of a cut");
            let text = format!("cut {number} is removed: the next sweep deletes its objects");
            return output(
                &options.connect,
                &serde_json::json!({"purged": number}),
                text,
                false,
            );
        }
        if options.list {
            let kept = requests::ask(router, ListKeptCuts).await?;
            return output(&options.connect, &kept, list(&kept), false);
        }
        let step = async || requests::send(router, To::Any, &TakeCut, CUT_TIMEOUT).await;
        let taken = router.retry(step).await?;
        let mut text = format!(
            "cut {} has everything that was acknowledged before {}",
            taken.number,
            time(taken.recovery_point_ms)
        );
        if !taken.unexported.is_empty() {
            text.push_str(", except for records of these topics:");
        }
        text.extend(
            taken
                .unexported
                .iter()
                .map(|(topic, why)| format!("\n  {topic}: {why}")),
        );
        output(&options.connect, &taken, text, !taken.unexported.is_empty())
    })
}

fn list(kept: &[KeptCut]) -> String {
    if kept.is_empty() {
        return "no cut is kept".to_owned();
    }
    let lines = kept.iter().map(|cut| match cut.taken_ms {
        Some(ms) => format!(
            "cut {}: taken at {}, {}",
            cut.number,
            time(ms),
            size(cut.bytes)
        ),
        None => format!("cut {}: damaged", cut.number),
    });
    lines.collect::<Vec<_>>().join("\n")
}
