//! Starts or continues a copy, and reports its result. Rules: SE-35, SE-37, SE-39.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

use serde_json::json;
use strandline_client::partitions::{EARLIEST, LATEST, Lookup};
use strandline_client::{Client, Error, Result, Router, To, catch_up, incomplete};
use strandline_text::position::Position;

use crate::admin::connect::{choose, router};
use crate::admin::error::AdminError;
use crate::admin::manage::listing::Listing;
use crate::admin::offsets;
use crate::admin::options::ConnectOptions;
use crate::admin::records::copy::checkpoint::{Checkpoint, Plan, Progress};
use crate::admin::records::copy::claim::{Claim, Store};
use crate::admin::records::copy::options::CopyOptions;
use crate::admin::records::copy::outbox::Timing;
use crate::admin::records::copy::transfer::Transfer;
use crate::admin::records::copy::writer::Writer;
use crate::admin::records::copy::{recovery, target};
use crate::admin::records::fetcher::Fetcher;
use crate::admin::records::find::filter::Filter;
use crate::admin::records::find::key_schema::{self, Ranges};
use crate::admin::records::range::OffsetRanges;
use crate::admin::records::sender;
use crate::admin::records::topic_settings::Settings;
use crate::admin::user_text::note;
use crate::progress::{ProgressDisplay, count, time};

/// One run of a copy.
struct Run<'a> {
    options: &'a CopyOptions,
    source: &'a Router,
    store: Store<'a>,
    /// The number of records that this run has copied.
    copied: Cell<u64>,
}

/// How a run has ended without an error.
struct Outcome {
    progress: Progress,
    is_resumed: bool,
    /// Whether it has named records that it could not read.
    has_problems: bool,
}

pub(crate) async fn copy(
    source: &Router,
    options: &CopyOptions,
    connect: &ConnectOptions,
) -> std::result::Result<Listing, AdminError> {
    let usage = |why: &str| AdminError::usage(why.to_owned());
    options.bounds().check().map_err(usage)?;
    let filter = options.selectors.filter(connect)?;
    let other = match &options.target_profile {
        Some(profile) => Some(connect_to(profile).await?),
        None => None,
    };
    let group = options.group(&source.identify().await?.0, &filter);
    let run = Run {
        options,
        source,
        store: Store {
            router: other.as_ref().unwrap_or(source),
            topic: &options.target,
            group: &group,
        },
        copied: Cell::new(0),
    };
    let outcome = run.execute(Fetcher::new(source, true, filter)).await?;
    let total = outcome.progress.records();
    let mut line = run.summary();
    if outcome.is_resumed {
        line.push_str(&format!(", and {total} in all runs"));
    }
    let mut listing = Listing::new(json!({
        "source": options.source, "target": options.target, "group": group,
        "records": run.copied.get(), "total_records": total, "resumed": outcome.is_resumed,
    }));
    listing.has_problems = outcome.has_problems || outcome.progress.has_omissions;
    Ok(listing.line(&line))
}

async fn connect_to(profile: &str) -> std::result::Result<Router, AdminError> {
    let choice = choose(&ConnectOptions {
        profile: Some(profile.to_owned()),
        ..ConnectOptions::default()
    })?;
    let target = router(choice.servers, &choice.login.config()?)?;
    let (id, address) = target.identify().await.map_err(|error| {
        AdminError::Refused(format!("cannot use --target-profile {profile}: {error}"))
    })?;
    note(&format!(
        "copying to cluster {id} at {address} ({})",
        choice.origin
    ));
    Ok(target)
}

impl<'a> Run<'a> {
    async fn execute(&self, mut fetcher: Fetcher<'a>) -> Result<Outcome> {
        let partitions = self.open_topics().await?;
        let draft = match self.load().await? {
            Some(progress) if progress.is_complete() => {
                return Ok(self.report_complete(progress, &fetcher.filter).await);
            }
            Some(_) => None,
            None => Some(self.plan(&partitions).await?),
        };
        let settings = Settings::read(self.source, &self.options.source).await;
        let settings = settings.unwrap_or_else(|error| {
            note(&format!(
                "cannot read the source's settings, so the copy treats it as compacted: {error}"
            ));
            Settings::default()
        });
        let timing = Timing {
            is_retimed: self.options.retime,
            age_limit: target::check_settings(&settings, self.store.router, self.options).await?,
        };
        let claim = self.store.claim().await?;
        let result = tokio::select! {
            result = Box::pin(self.work(&claim, draft, timing, &settings, &mut fetcher)) => result,
            error = claim.hold() => Err(error),
        };
        // A run that was taken over can also fail with a wrong sequence, which would mislead.
        let result = match result {
            Err(error) if !error.is_retriable() => {
                let lost = claim.heartbeat().await.err();
                Err(lost
                    .filter(|lost| matches!(lost, Error::Refused(_)))
                    .unwrap_or(error))
            }
            result => result,
        };
        claim.release().await;
        if let Some(notice) = fetcher.filter.findings.notice() {
            note(&notice);
        }
        result.inspect_err(|error| {
            let advice = match error.is_retriable() {
                true => "; the same command continues the copy",
                false => "",
            };
            if self.copied.get() > 0 {
                note(&format!("{}{advice}", self.summary()));
            }
        })
    }

    /// Pins both topics, and creates the target if necessary. Returns the chosen partitions.
    async fn open_topics(&self) -> Result<Vec<i32>> {
        let Store { router, topic, .. } = self.store;
        let name = &self.options.source;
        self.source.pin_topic(name).await?;
        let partitions = offsets::partitions(self.source, name, &self.options.partition).await?;
        match router.pin_topic(topic).await {
            Err(Error::Missing(_)) => {
                target::create(self.source, router, self.options).await?;
                router.pin_topic(topic).await?;
            }
            result => result?,
        }
        if name == topic
            && self.source.pinned_id(name) == router.pinned_id(topic)
            && self.source.identify().await?.0 == router.identify().await?.0
        {
            return Err(Error::Refused(format!(
                "cannot copy topic {name} onto itself: name another target, or another cluster with --target-profile"
            )));
        }
        Ok(partitions)
    }

    async fn load(&self) -> Result<Option<Progress>> {
        let name = &self.options.source;
        let id = self.source.pinned_id(name).to_string();
        match self.store.load().await? {
            Some(progress) if progress.plan.source_id != id => Err(self.store.dead_end(&format!(
                "topic {name} was deleted and created again after the first run"
            ))),
            progress => Ok(progress),
        }
    }

    /// Fixes the range of a new copy.
    async fn plan(&self, partitions: &[i32]) -> Result<Progress> {
        let Store { router, topic, .. } = self.store;
        let source = &self.options.source;
        let present = offsets::partitions(router, topic, &[]).await?.len() as u64;
        let needed = partitions.last().map_or(0, |index| *index as u64 + 1);
        if present < needed {
            return Err(Error::Refused(format!(
                "topic {topic} has {}, but the copy needs {needed}: 'strandline topics grow' adds them",
                count(present, "partition")
            )));
        }
        let lookup = Lookup::new(router, topic, partitions);
        let target_ends = lookup.list(LATEST).await?;
        if !self.options.append && lookup.list(EARLIEST).await? != target_ends {
            return Err(Error::Refused(format!(
                "topic {topic} already has records, and no saved copy has these arguments: repeat the first command exactly to continue a copy, or pass --append to add to them. A copy from another cluster, or from a new replay broker, counts as another copy, so --append repeats its records"
            )));
        }
        let of_source = offsets::partitions(self.source, source, &[]).await?.len() as u64;
        if present > of_source {
            note(&format!(
                "topic {topic} has more partitions than topic {source}, so its producers may put a key into another partition than the key's copies"
            ));
        }
        let bounds = self.options.bounds();
        let mut checkpoints = BTreeMap::new();
        for (index, offsets) in bounds
            .offsets(&Lookup::new(self.source, source, partitions))
            .await?
        {
            let checkpoint = Checkpoint {
                next: offsets.start,
                end: offsets.end,
                records: 0,
                target_end: *target_ends.get(&index).ok_or_else(incomplete)?,
                pending: None,
            };
            checkpoints.insert(index, checkpoint);
        }
        let producer = sender::register(router, topic).await?;
        let plan = Plan {
            source_id: self.source.pinned_id(source).to_string(),
            target_id: router.pinned_id(topic).to_string(),
            partitions: checkpoints.len(),
            began_ms: router.clock().now_ms(),
            first_ms: *bounds.times().start(),
            last_ms: *bounds.times().end(),
            producer_id: producer.id,
            producer_epoch: producer.epoch,
        };
        Ok(Progress::new(plan, checkpoints))
    }

    async fn work(
        &self,
        claim: &Claim<'_>,
        draft: Option<Progress>,
        timing: Timing,
        settings: &Settings,
        fetcher: &mut Fetcher<'a>,
    ) -> Result<Outcome> {
        let Store {
            router,
            topic,
            group,
        } = self.store;
        // Another run may have changed the progress until the claim.
        let saved = self.load().await?;
        let is_resumed = saved.is_some();
        let deleted = || Error::Refused(format!("group {group} was deleted a moment ago"));
        let mut progress = saved.or(draft).ok_or_else(deleted)?;
        if is_resumed {
            self.resume(&mut progress).await?;
        }
        if settings.may_be_compacted() {
            self.allow_for_compaction(&mut progress);
        }
        let effort = Rc::clone(&fetcher.effort);
        let mut writer = Writer::new(claim, &mut progress, self.options, &self.copied);
        let mut transfer = Transfer {
            options: self.options,
            timing,
            compaction_lag: settings.compaction_lag(),
            fetcher,
        };
        let display = ProgressDisplay::new();
        let line = |_| {
            format!(
                "copied {}, {}",
                count(self.copied.get(), "record"),
                effort.get()
            )
        };
        let hidden = tokio::select! {
            result = Box::pin(transfer.run(&mut writer)) => result,
            never = display.show(line, router.clock()) => never,
        };
        display.end();
        let hidden = hidden?;
        // The batches were sent by the topic's name.
        router
            .retry(async || router.confirm_topic(To::Any, topic).await)
            .await?;
        self.report_hidden(&hidden);
        if hidden.is_empty() && progress.is_catching_up() {
            note(&catch_up::failure(&self.options.source));
        }
        let has_wrong_keys = self.explain_keys(&progress, &fetcher.filter).await;
        Ok(Outcome {
            has_problems: has_wrong_keys || !hidden.is_empty() || progress.is_catching_up(),
            progress,
            is_resumed,
        })
    }

    fn allow_for_compaction(&self, progress: &mut Progress) {
        match self.options.bounds().to {
            Position::End => progress.set_catching_up(true),
            _ => note(&format!(
                "compaction of topic {} removes older values, so a key with a newer value after --to may be missing from the copy",
                self.options.source
            )),
        }
    }

    /// Returns whether it has printed why `--key` has matched nothing.
    async fn explain_keys(&self, progress: &Progress, filter: &Filter) -> bool {
        if progress.records() > 0 || filter.selector().criteria().keys.is_empty() {
            return false;
        }
        let source = self.options.source.as_str();
        let indexes = Vec::from_iter(progress.checkpoints().keys().copied());
        let lookup = Lookup::new(self.source, source, &indexes);
        // Without the offsets, there is only no explanation.
        let ranges = self.options.bounds().offsets(&lookup).await;
        let ranges = ranges.unwrap_or_default().into_iter();
        let ranges = Ranges::from_iter(ranges.map(|(index, offsets)| ((source, index), offsets)));
        key_schema::warn(self.source, filter, &ranges).await
    }

    async fn resume(&self, progress: &mut Progress) -> Result<()> {
        note(&format!(
            "continuing the copy that began at {}, with the range of that run",
            time(progress.plan.began_ms)
        ));
        report_earlier_omissions(progress);
        let name = &self.options.source;
        let remaining = progress.remaining();
        let indexes = Vec::from_iter(remaining.keys().copied());
        let ends = Lookup::new(self.source, name, &indexes)
            .list(LATEST)
            .await?;
        for ((index, offsets), end) in remaining.into_iter().zip(ends.into_values()) {
            if end < offsets.end {
                let why = format!(
                    "partition {name}-{index} now ends before offset {}",
                    offsets.end
                );
                return Err(self.store.dead_end(&why));
            }
        }
        recovery::settle(self.store, progress, self.options.retime).await
    }

    async fn report_complete(&self, progress: Progress, filter: &Filter) -> Outcome {
        note(&format!(
            "this copy is already complete, with the range of its first run at {}; to copy that or a later range again, run 'strandline groups delete {}' in the target's cluster, and add --append",
            time(progress.plan.began_ms),
            self.store.group
        ));
        report_earlier_omissions(&progress);
        let has_wrong_keys = self.explain_keys(&progress, filter).await;
        // A periodic job expects the records of a new range.
        let expects_more = self.options.append && self.options.has_age();
        if expects_more {
            note(
                "an age does not move between runs: for a periodic copy, give --from and --to as times",
            );
        }
        Outcome {
            progress,
            is_resumed: true,
            has_problems: has_wrong_keys || expects_more,
        }
    }

    fn report_hidden(&self, hidden: &OffsetRanges) {
        for (index, offsets) in hidden {
            note(&format!(
                "partition {}-{index} is incomplete: an open transaction hides offsets {} to {}; run the same command again after it has ended",
                self.options.source,
                offsets.start,
                offsets.end - 1
            ));
        }
    }

    fn summary(&self) -> String {
        let CopyOptions { source, target, .. } = self.options;
        let records = count(self.copied.get(), "record");
        format!("copied {records} from topic {source} to topic {target}")
    }
}

fn report_earlier_omissions(progress: &Progress) {
    if progress.has_omissions {
        note(
            "an earlier run has left out records that were undecodable, or deleted before it could read them",
        );
    }
}
